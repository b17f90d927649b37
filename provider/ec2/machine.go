package ec2

import (
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/proxyfleet/fleet/provider"
)

// The tags that hold the marks. The tag Name is only for the console, where it is easily edited.
const (
	nameTag  = "proxyfleet:name"
	fleetTag = "proxyfleet:fleet"
	uidTag   = "proxyfleet:uid"
	hashTag  = "proxyfleet:hash"
)

// place is a name in a zone, which is the scope of a client token.
type place struct{ zone, name string }

func (p place) id() string { return "zones/" + p.zone + "/instances/" + p.name }

// token returns the client token of a launch.
func (p place) token(turn int) string { return p.name + "." + strconv.Itoa(turn) }

// machine is what the provider uses of an EC2 instance.
type machine struct {
	id string
	// place and turn come from the client token. An instance without one of ours has no place: the console copies tags.
	place           place
	turn            int
	marks           provider.Marks
	state           types.InstanceStateName
	cause, message  string // of the last change of state
	public, private string
	launched        time.Time
}

func machineOf(in types.Instance) machine {
	tags := map[string]string{}
	for _, tag := range in.Tags {
		tags[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
	}
	m := machine{
		id: aws.ToString(in.InstanceId), launched: aws.ToTime(in.LaunchTime),
		public: aws.ToString(in.PublicIpAddress), private: aws.ToString(in.PrivateIpAddress),
	}
	if in.State != nil {
		m.state = in.State.Name
	}
	if in.StateReason != nil {
		m.cause, m.message = aws.ToString(in.StateReason.Code), aws.ToString(in.StateReason.Message)
	}
	name, number, _ := strings.Cut(aws.ToString(in.ClientToken), ".")
	if turn, err := strconv.Atoi(number); err == nil && name == tags[nameTag] && in.Placement != nil {
		m.place, m.turn = place{aws.ToString(in.Placement.AvailabilityZone), name}, turn
		m.marks = provider.Marks{Fleet: tags[fleetTag], UID: tags[uidTag], Hash: tags[hashTag]}
	}
	return m
}

// gone reports whether the instance is terminated. It is listed for about another hour.
func (m machine) gone() bool { return m.state == types.InstanceStateNameTerminated }

func (p *machines) instance(m machine) provider.Instance {
	in := provider.Instance{
		ID: p.api.account.Full(m.place.id()), Incarnation: m.id, Marks: m.marks, Created: m.launched,
		State: provider.Provisioning, Reason: string(m.state), Message: provider.Clip(m.message),
	}
	host := m.public
	if p.settings.Address == internal {
		host = m.private
	}
	switch m.state {
	case types.InstanceStateNamePending:
	case types.InstanceStateNameShuttingDown:
		in.State = provider.Terminating
	case types.InstanceStateNameStopping, types.InstanceStateNameStopped:
		in.State = provider.Stopped
	case types.InstanceStateNameRunning:
		if in.Reason = noAddress; host != "" {
			in.State, in.Host, in.Reason = provider.Running, host, ""
		}
	default:
		if host != "" {
			in.State, in.Host = provider.Running, host
		}
	}
	return in
}
