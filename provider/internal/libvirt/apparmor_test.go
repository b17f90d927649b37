package libvirt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// helper is the program that writes the AppArmor profile of a machine, from its definition, before libvirt starts it.
const helper = "/usr/lib/libvirt/virt-aa-helper"

// The AppArmor profile of a machine lets it use its disk, the image below that, and its seed, though the helper cannot read an image
// outside of the folders that its own profile names.
func TestAppArmorProfile(t *testing.T) {
	host := realHost(t)
	testenv.Installed(t, helper, "libvirt-daemon-system")
	p := withImage(t, host)
	r := requestFor("uid-armor")
	if _, err := settled(t, p, r); err != nil {
		t.Fatal(err)
	}
	defer remove(t, p, r)
	const pool = "/var/lib/libvirt/images/fleet/"
	image := shell(t, host, "ls "+pool+" | grep "+imagePrefix+" | grep -v "+complete)
	for name, as := range map[string]string{
		"reads images":        "",
		"reads no image file": "setpriv --reuid=65534 --clear-groups ",
	} {
		t.Run(name, func(t *testing.T) {
			profile := shell(t, host, fmt.Sprintf("virsh dumpxml --inactive --security-info %s | %s%s --create --dryrun --uuid libvirt-$(virsh domuuid %[1]s) 2>&1",
				r.Name, as, helper))
			for _, rule := range []string{
				`"` + pool + diskOf(r.Name) + `" rwk,`,
				`"` + pool + image + `" rk,`,
				`"` + pool + seedOf(r.Name) + `" rk,`,
			} {
				if !strings.Contains(profile, rule) {
					t.Errorf("there is no rule %s in:\n%s", rule, profile)
				}
			}
		})
	}
}
