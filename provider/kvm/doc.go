// Package kvm is a provider for virtual machines on libvirt hosts with QEMU, reached over SSH.
//
// All calls and checks share one connection per host. Keys and known hosts are read once. Every connection failure is transient.
// docs/providers/libvirt.md covers set-up and reasons.
package kvm
