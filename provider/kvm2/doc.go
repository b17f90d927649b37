// Package kvm2 is a provider for virtual machines on libvirt hosts with QEMU, reached over SSH. It differs from package kvm in how it
// handles failures.
//
// Keys and known hosts are read at each dial. A rejected key or a wrong host key is a permanent error. Every RPC has its own timeout
// and span. A pool must have space for a whole machine before anything is created. Checks use separate connections. The marks differ
// from those of kvm, so both providers can share a host.
//
// docs/providers/libvirt.md covers set-up, reasons and the choice between the two.
package kvm2
