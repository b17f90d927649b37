package proxmox

import (
	"crypto/sha256"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// vmid is the cluster-wide number of a guest. A successor has the same one.
type vmid int

func (v vmid) String() string { return strconv.Itoa(int(v)) }

// marks is what the tags of a machine say. The zero value stands for a guest that no fleet made.
type marks struct {
	provider.Marks
	vmid        vmid
	name        string
	incarnation string // also the SMBIOS UUID
	created     int64  // Unix time
}

// tagValue has no capitals, because the cluster converts tags to lower case.
var tagValue = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)

func (m marks) tags() string {
	return fmt.Sprintf("pf-fleet.%s;pf-uid.%s;pf-hash.%s;pf-vmid.%d;pf-name.%s;pf-uuid.%s;pf-created.%d",
		m.Fleet, m.UID, m.Hash, m.vmid, m.name, m.incarnation, m.created)
}

// parseMarks reads the tags of the guest with a VMID. A clone has the tags of another VMID, and so no marks.
func parseMarks(id vmid, tags string) marks {
	values := map[string]string{}
	for tag := range strings.FieldsFuncSeq(tags, func(r rune) bool { return strings.ContainsRune(";, ", r) }) {
		key, value, _ := strings.Cut(tag, ".")
		values[key] = value
	}
	created, err := strconv.ParseInt(values["pf-created"], 10, 64)
	if err != nil || values["pf-vmid"] != id.String() || values["pf-uuid"] == "" || values["pf-name"] == "" {
		return marks{}
	}
	return marks{
		Marks: provider.Marks{Fleet: values["pf-fleet"], UID: values["pf-uid"], Hash: values["pf-hash"]},
		vmid:  id, name: values["pf-name"], incarnation: values["pf-uuid"], created: created,
	}
}

// id names no node, because machines migrate.
func (m marks) id() string { return fmt.Sprintf("vms/%d/%s", m.vmid, m.name) }

// mac returns the locally administered address of the machine's network interface.
func (m marks) mac() string {
	sum := sha256.Sum256([]byte(m.incarnation))
	sum[0] = 0x02
	return net.HardwareAddr(sum[:6]).String()
}

func (m marks) age() time.Duration { return time.Since(time.Unix(m.created, 0)) }
