// Package proxmox is the provider for virtual machines of Proxmox VE.
//
// Names are not unique there, but VMIDs are. The provider derives the VMID from the name, so the cluster refuses a second create. The
// marks are tags, which can be listed while a node is down. A machine counts as gone only when a node with quorum reports its VMID as
// free or as another owner's.
//
// The provider is a [provider.Runner]: it deletes the seed images that interrupted creates and deletes left behind.
//
// docs/providers/proxmox.md covers set-up, privileges and reasons.
package proxmox
