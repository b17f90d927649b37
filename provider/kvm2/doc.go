// Package kvm2 is a provider for virtual machines on libvirt hosts with QEMU, reached over SSH. It differs from package kvm in how it
// handles failures.
//
// Keys and known hosts are read at each dial. A rejected key or a wrong host key is a permanent error. Every RPC has its own timeout
// and span. A pool must have space for a whole machine before anything is created. Checks use separate connections. The marks differ
// from those of kvm, so both providers can share a host.
//
// docs/providers/libvirt.md covers set-up, reasons and the choice between the two.
//
// # Spans
//
// Each RPC is a span with its name, such as kvm2.DomainDefineXML, and each new connection is a span kvm2.dial. An image transfer is a
// trace of its own, kvm2.download. The attributes are kvm2.host and, where they apply, kvm2.domain, kvm2.pool, kvm2.volume, kvm2.image
// and kvm2.libvirt_code. The errors "not found" do not mark a span as failed.
package kvm2
