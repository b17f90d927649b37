// Package proxmox is the provider for virtual machines of Proxmox VE.
//
// Names are not unique there, but VMIDs are. The provider derives the VMID from the name, so the cluster refuses a second create. The
// marks are tags, which can be listed while a node is down. A machine counts as gone only when a node with quorum reports its VMID as
// free or as another owner's.
//
// The provider is a [provider.Runner]: it deletes the seed images that interrupted creates and deletes left behind.
//
// docs/providers/proxmox.md covers set-up, privileges and reasons.
//
// It has its own client, because Proxmox VE has no official one for Go, and the provider needs error status codes and upload deadlines.
//
// # Instances
//
// An ID is clusters/AUTHORITY/vms/VMID/NAME, and the incarnation is the SMBIOS UUID. The tags include the VMID, so a clone is ignored.
// Among 1,000 machines in the default range, the chance that any two names have one VMID is 1 in 2,000. That shows as NameTaken, and
// harms nothing.
//
// The API takes only a VMID. If the network delays a stop until the successor runs, it stops the successor, and the fleet replaces
// that.
package proxmox
