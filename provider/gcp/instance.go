package gcp

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// The labels that hold the marks. Keys and values of labels have no capitals and no dots.
const (
	managedLabel = "proxyfleet_managed"
	fleetLabel   = "proxyfleet_fleet"
	uidLabel     = "proxyfleet_uid"
	hashLabel    = "proxyfleet_hash"
)

var (
	zoneName    = regexp.MustCompile(`^[a-z]+(-[a-z0-9]+)*-[a-z]$`)
	machineName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	imagePath   = regexp.MustCompile(`^(https://(www|compute)\.googleapis\.com/compute/v1/)?(projects/[a-z0-9.:-]+/)?` +
		`global/images/(family/)?[a-z][a-z0-9-]*$`)
	labelValue = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)
)

// validateRequest returns a permanent error if r cannot be fulfilled.
func (s settings) validateRequest(op string, r provider.Request) error {
	if err := s.access.Missing(op, r); err != nil {
		return err
	}
	var p backend.Problems
	const biggestDisk = 65536
	p.Want(zoneName.MatchString(r.Placement.Zone), "placement.zone: want a zone, such as us-central1-a")
	p.Want(machineName.MatchString(r.Placement.MachineType), "placement.machineType: want a name, such as e2-micro")
	p.Want(imagePath.MatchString(r.Placement.Image),
		"placement.image: want a path, such as projects/debian-cloud/global/images/family/debian-12")
	p.Want(r.Placement.DiskSizeGb >= 0 && r.Placement.DiskSizeGb <= biggestDisk, "placement.diskSizeGb: want at most 65536")
	p.Want(resourceName.MatchString(r.Name), "name: want lower-case letters, digits and '-'")
	for _, mark := range []struct{ name, value string }{{"uid", r.Marks.UID}, {"hash", r.Marks.Hash}} { // both are empty during validation
		p.Want(mark.value == "" || labelValue.MatchString(mark.value), mark.name+": want at most 63 lower-case letters, digits, '-' and '_', as labels take them")
	}
	err := s.access.Validate(r)
	if err == nil && s.access.MayExceed(r, maxValue/4) {
		_, err = s.metadata(r)
	}
	p.Add(err)
	return p.Unsupported(op)
}

// resource returns the body of an insert.
func (s settings) resource(r provider.Request) (*computepb.Instance, error) {
	metadata, err := s.metadata(r)
	if err != nil {
		return nil, err
	}
	zone := r.Placement.Zone
	vm := &computepb.Instance{
		Name:              new(r.Name),
		Description:       new("A forward proxy of the fleet " + r.Marks.Fleet + ", kept by proxyfleet."),
		Labels:            labels(r.Marks),
		MachineType:       new("zones/" + zone + "/machineTypes/" + r.Placement.MachineType),
		Metadata:          metadata,
		Disks:             []*computepb.AttachedDisk{s.disk(r)},
		NetworkInterfaces: []*computepb.NetworkInterface{s.networkInterface(zone)},
		Scheduling:        s.scheduling(),
	}
	if len(s.Tags) > 0 {
		vm.Tags = &computepb.Tags{Items: s.Tags}
	}
	if s.SecureBoot {
		vm.ShieldedInstanceConfig = &computepb.ShieldedInstanceConfig{
			EnableSecureBoot: new(true), EnableVtpm: new(true), EnableIntegrityMonitoring: new(true),
		}
	}
	if s.ServiceAccount != "" {
		vm.ServiceAccounts = []*computepb.ServiceAccount{{
			Email:  new(s.ServiceAccount),
			Scopes: []string{"https://www.googleapis.com/auth/cloud-platform"}, // IAM restricts the account
		}}
	}
	return vm, nil
}

// labels encodes marks as labels.
func labels(m provider.Marks) map[string]string {
	return map[string]string{managedLabel: "true", fleetLabel: m.Fleet, uidLabel: m.UID, hashLabel: m.Hash}
}

func (s settings) networkInterface(zone string) *computepb.NetworkInterface {
	nic := &computepb.NetworkInterface{}
	switch {
	case subnetPath.MatchString(s.Subnetwork):
		nic.Subnetwork = new(s.Subnetwork)
	case s.Subnetwork != "":
		region := zone[:strings.LastIndex(zone, "-")]
		nic.Subnetwork = new("regions/" + region + "/subnetworks/" + s.Subnetwork)
	default:
		nic.Network = new("global/networks/default")
	}
	if s.Address == ipv4 || s.Address == dual {
		external := &computepb.AccessConfig{Type: new("ONE_TO_ONE_NAT"), Name: new("External NAT")}
		if s.NetworkTier != "" {
			external.NetworkTier = new(s.NetworkTier)
		}
		nic.AccessConfigs = []*computepb.AccessConfig{external}
	}
	if s.Address == ipv6 || s.Address == dual {
		nic.StackType = new("IPV4_IPV6")
		nic.Ipv6AccessConfigs = []*computepb.AccessConfig{{
			Type: new("DIRECT_IPV6"), Name: new("External IPv6"),
			NetworkTier: new("PREMIUM"), // there is no other for IPv6
		}}
	}
	return nic
}

// scheduling makes a preempted spot machine stop rather than vanish, so that the fleet sees the cause before it deletes the machine.
func (s settings) scheduling() *computepb.Scheduling {
	if s.Provisioning == onDemand {
		return &computepb.Scheduling{ProvisioningModel: new("STANDARD")}
	}
	return &computepb.Scheduling{
		ProvisioningModel:         new("SPOT"),
		InstanceTerminationAction: new("STOP"),
		OnHostMaintenance:         new("TERMINATE"),
		AutomaticRestart:          new(false),
	}
}

// instance converts a machine to an instance.
func (s settings) instance(at place, vm *computepb.Instance) provider.Instance {
	in := provider.Instance{
		ID:          at.id(),
		Incarnation: strconv.FormatUint(vm.GetId(), 10),
		Marks:       provider.Marks{Fleet: vm.GetLabels()[fleetLabel], UID: vm.GetLabels()[uidLabel], Hash: vm.GetLabels()[hashLabel]},
		Message:     sanitize(vm.GetStatusMessage()),
	}
	in.Created, _ = time.Parse(time.RFC3339, vm.GetCreationTimestamp()) // zero is what stands for unknown
	in.State, in.Reason = stateOf(vm.GetStatus()), camel(vm.GetStatus())
	if in.State != provider.Running {
		return in
	}
	if vm.GetStatus() == statusRunning {
		in.Reason = ""
	}
	if in.Host = s.host(vm); in.Host == "" {
		in.State, in.Reason = provider.Provisioning, cmp.Or(in.Reason, noAddress)
	}
	return in
}

const statusRunning = "RUNNING"

// stateOf maps a status to the state of a machine with an address. An unknown or missing status is Running, because the API gains
// statuses and the fleet deletes Stopped machines.
func stateOf(status string) provider.State {
	switch status {
	case "PENDING", "PROVISIONING", "STAGING", "REPAIRING":
		return provider.Provisioning
	case "PENDING_STOP", "STOPPING", "SUSPENDING", "DEPROVISIONING":
		return provider.Terminating
	case "TERMINATED", "STOPPED", "SUSPENDED":
		return provider.Stopped
	}
	return provider.Running
}

// host returns the address that clients use, or "".
func (s settings) host(vm *computepb.Instance) string {
	for _, nic := range vm.GetNetworkInterfaces() {
		address := ""
		switch s.Address {
		case internal:
			address = nic.GetNetworkIP()
		case ipv6:
			for _, c := range nic.GetIpv6AccessConfigs() {
				address = c.GetExternalIpv6()
			}
		default:
			for _, c := range nic.GetAccessConfigs() {
				address = c.GetNatIP()
			}
		}
		if address != "" {
			return address
		}
	}
	return ""
}

// camel converts PENDING_STOP to PendingStop.
func camel(word string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(strings.ToLower(word), "_") {
		if part != "" {
			b.WriteString(strings.ToUpper(part[:1]) + part[1:])
		}
	}
	return b.String()
}
