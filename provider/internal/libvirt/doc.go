// Package libvirt runs virtual machines on libvirt hosts over SSH. It is the common part of the providers kvm and kvm2; a [Policy]
// holds their differences.
//
// A [Conn] is one SSH connection to one libvirtd. The protocol has no timeouts, so a call whose context ends closes its connection.
//
// A [Provider] keeps one connection per host. It creates each domain with an overlay on a cached image and a cloud-init seed, and
// transfers images in the background.
//
// # Instances
//
// An ID is hosts/HOST/domains/NAME, and the incarnation is the domain's UUID. The volumes are NAME.qcow2 and NAME-seed.iso. Create
// defines the domain first, which reserves the name, and Delete removes it last.
package libvirt
