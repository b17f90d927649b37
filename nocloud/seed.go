package nocloud

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/kdomanski/iso9660"

	"github.com/proxyfleet/fleet/secret"
)

// Seed is the input of the NoCloud datasource, an ISO 9660 image with the label cidata; see
// https://docs.cloud-init.io/en/latest/reference/datasources/nocloud.html
type Seed struct {
	// InstanceID tells cloud-init whether this is the machine's first boot: 1 to 63 letters, digits, '-', '_' and '.'.
	// Required.
	InstanceID string
	// Hostname is the machine's name, a DNS label. Defaults to that of the image.
	Hostname string
	// UserData is the user's document, byte for byte. Defaults to an empty one.
	UserData secret.Text
	// VendorData is the provider's document. Keys of UserData override it. Defaults to none.
	VendorData secret.Text
	// NetworkConfig is a network configuration of version 1 or 2. Without netplan, cloud-init supports only part of version 2 and takes a
	// match by name literally. Defaults to DHCP.
	NetworkConfig string
}

var (
	instanceID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,63}$`)
	hostname   = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)
)

// ISO returns the disk image, which is deterministic and holds the seed's secrets in clear. During the call they are also in a private
// directory under [os.TempDir]. For a valid seed the only errors are those of these files, and they quote no content.
func (s Seed) ISO() ([]byte, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	image, err := s.write()
	if err != nil {
		return nil, fmt.Errorf("nocloud: the seed cannot be built: %w", err)
	}
	return image, nil
}

// Validate returns all problems of s.
func (s Seed) Validate() error {
	var problems []error
	if !instanceID.MatchString(s.InstanceID) {
		problems = append(problems, fmt.Errorf("nocloud: InstanceID must be 1 to 63 letters, digits, '-', '_' and '.', not %q", s.InstanceID))
	}
	if s.Hostname != "" && !hostname.MatchString(s.Hostname) {
		problems = append(problems, fmt.Errorf("nocloud: Hostname must be a DNS label, not %q", s.Hostname))
	}
	return errors.Join(problems...)
}

// metaData is a YAML document.
func (s Seed) metaData() string {
	doc := "instance-id: \"" + s.InstanceID + "\"\n"
	if s.Hostname != "" {
		doc += "local-hostname: \"" + s.Hostname + "\"\n"
	}
	return doc
}

func (s Seed) write() (_ []byte, err error) {
	disk, err := iso9660.NewWriter()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disk.Cleanup()) }()
	for _, file := range []struct {
		name, text string
		optional   bool
	}{
		{name: "meta-data", text: s.metaData()},
		{name: "user-data", text: s.UserData.Reveal()},
		{name: "vendor-data", text: s.VendorData.Reveal(), optional: true},
		{name: "network-config", text: s.NetworkConfig, optional: true},
	} {
		if file.optional && file.text == "" {
			continue
		}
		if err := disk.AddFile(strings.NewReader(file.text), file.name); err != nil {
			return nil, err
		}
	}
	var image bytes.Buffer
	if err := disk.WriteTo(&image, "cidata"); err != nil {
		return nil, err
	}
	forgetOrigin(image.Bytes())
	return image.Bytes(), nil
}

// forgetOrigin removes from the primary volume descriptor where and when the image was made: the system identifier, and the
// times, which become "not specified". The offsets are those of ECMA-119, section 8.4.
func forgetOrigin(image []byte) {
	const descriptor, system, created, modified, effective = 16 * 2048, 8, 813, 830, 864
	copy(image[descriptor+system:], strings.Repeat(" ", 32))
	for _, moment := range []int{created, modified, effective} {
		copy(image[descriptor+moment:], strings.Repeat("0", 16)+"\x00")
	}
}
