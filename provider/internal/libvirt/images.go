package libvirt

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"
)

// Each transfer writes to a volume with a unique name, and then creates an empty marker volume. So transfers never share a volume, and
// a partial image is never used.
const (
	imagePrefix = "proxyfleet-image-"
	complete    = ".complete"
)

// imageStem returns the common prefix of an image's volumes.
func imageStem(i Image) string { return imagePrefix + i.SHA256[:24] + "-" }

// newVolume returns a unique volume name for one transfer.
func newVolume(i Image, owner string) string {
	return imageStem(i) + owner + "-" + strings.ToLower(rand.Text()[:8])
}

// findImage returns the volume of an image that is complete, or "".
func findImage(i Image, volumes []string) string {
	slices.Sort(volumes)
	for _, name := range volumes {
		if strings.HasPrefix(name, imageStem(i)) && !strings.HasSuffix(name, complete) && slices.Contains(volumes, name+complete) {
			return name
		}
	}
	return ""
}

// leftovers returns the volumes that an owner's earlier transfers of an image left unfinished.
func leftovers(i Image, owner string, volumes []string) []string {
	var all []string
	for _, name := range volumes {
		stem, isMarker := strings.CutSuffix(name, complete)
		if !strings.HasPrefix(name, imageStem(i)+owner+"-") {
			continue
		}
		if isMarker && !slices.Contains(volumes, stem) || !isMarker && !slices.Contains(volumes, name+complete) {
			all = append(all, name)
		}
	}
	return all
}

// image returns the volume of an image that is complete in a pool, or false.
func (c *Conn) image(ctx context.Context, p Pool, i Image) (libvirtxml.StorageVolume, bool, error) {
	volumes, err := c.Volumes(ctx, p)
	if err != nil {
		return libvirtxml.StorageVolume{}, false, err
	}
	name := findImage(i, volumes)
	if name == "" {
		return libvirtxml.StorageVolume{}, false, nil
	}
	v, err := c.Volume(ctx, p, name)
	return v, err == nil, err
}
