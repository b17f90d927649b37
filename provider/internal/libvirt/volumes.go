package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"time"

	golibvirt "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"
)

// Volumes returns the names of all volumes in a pool.
func (c *Conn) Volumes(ctx context.Context, p Pool) ([]string, error) {
	return call(ctx, c, Call{RPC: "StoragePoolListAllVolumes", Pool: p.handle.Name}, func(l *golibvirt.Libvirt) ([]string, error) {
		all, _, err := l.StoragePoolListAllVolumes(p.handle, 1, 0)
		var names []string
		for _, volume := range all {
			names = append(names, volume.Name)
		}
		return names, err
	})
}

// Volume returns a volume's definition.
func (c *Conn) Volume(ctx context.Context, p Pool, name string) (libvirtxml.StorageVolume, error) {
	var v libvirtxml.StorageVolume
	handle, err := c.volume(ctx, p, name)
	if err != nil {
		return v, err
	}
	document, err := call(ctx, c, Call{RPC: "StorageVolGetXMLDesc", Pool: p.handle.Name, Volume: name}, func(l *golibvirt.Libvirt) (string, error) {
		return l.StorageVolGetXMLDesc(handle, 0)
	})
	if err != nil {
		return v, err
	}
	if err := xml.Unmarshal([]byte(document), &v); err != nil {
		return v, fmt.Errorf("volume %s cannot be read: %w", name, err)
	}
	return v, nil
}

func (c *Conn) volume(ctx context.Context, p Pool, name string) (golibvirt.StorageVol, error) {
	return call(ctx, c, Call{RPC: "StorageVolLookupByName", Pool: p.handle.Name, Volume: name}, func(l *golibvirt.Libvirt) (golibvirt.StorageVol, error) {
		return l.StorageVolLookupByName(p.handle, name)
	})
}

// CreateVolume makes a volume whose name is free.
func (c *Conn) CreateVolume(ctx context.Context, p Pool, v libvirtxml.StorageVolume) error {
	document, err := v.Marshal()
	if err != nil {
		return err
	}
	return act(ctx, c, Call{RPC: "StorageVolCreateXML", Pool: p.handle.Name, Volume: v.Name}, func(l *golibvirt.Libvirt) error {
		_, err := l.StorageVolCreateXML(p.handle, document, 0)
		return err
	})
}

// DeleteVolume removes a volume. A missing one is no error.
func (c *Conn) DeleteVolume(ctx context.Context, p Pool, name string) error {
	handle, err := c.volume(ctx, p, name)
	if err == nil {
		err = act(ctx, c, Call{RPC: "StorageVolDelete", Pool: p.handle.Name, Volume: name}, func(l *golibvirt.Libvirt) error {
			return l.StorageVolDelete(handle, 0)
		})
	}
	if hasCode(err, golibvirt.ErrNoStorageVol) {
		return nil
	}
	return err
}

// Upload writes size bytes from r to a volume, within budget unless that is zero. Any other length is an error, because libvirt would
// accept it silently. A blocked r must return when ctx ends.
func (c *Conn) Upload(ctx context.Context, p Pool, name string, r io.Reader, size uint64, budget time.Duration) error {
	handle, err := c.volume(ctx, p, name)
	if err != nil {
		return err
	}
	exact := &exactReader{r: r, left: size}
	what := Call{RPC: "StorageVolUpload", Pool: p.handle.Name, Volume: name, budget: budget}
	return act(ctx, c, what, func(l *golibvirt.Libvirt) error {
		return l.StorageVolUpload(handle, exact, 0, size, 0)
	})
}

// exactReader fails unless it reads as many bytes as were announced, and no more.
type exactReader struct {
	r    io.Reader
	left uint64
}

func (e *exactReader) Read(b []byte) (int, error) {
	n, err := e.r.Read(b)
	if uint64(n) > e.left {
		return 0, fmt.Errorf("more bytes came than were announced")
	}
	e.left -= uint64(n)
	if err == io.EOF && e.left > 0 {
		return n, fmt.Errorf("%d bytes are missing: %w", e.left, io.ErrUnexpectedEOF)
	}
	return n, err
}

// blankVolume returns a raw volume for an upload. It is preallocated, because an upload to a full pool may lose bytes without an
// error.
func blankVolume(name string, size uint64) libvirtxml.StorageVolume {
	return libvirtxml.StorageVolume{
		Name:       name,
		Allocation: &libvirtxml.StorageVolumeSize{Unit: "bytes", Value: size},
		Capacity:   &libvirtxml.StorageVolumeSize{Unit: "bytes", Value: size},
		Target:     &libvirtxml.StorageVolumeTarget{Format: &libvirtxml.StorageVolumeTargetFormat{Type: "raw"}},
	}
}

// overlay returns a copy-on-write volume on top of image.
func overlay(name string, size uint64, image libvirtxml.StorageVolume) libvirtxml.StorageVolume {
	return libvirtxml.StorageVolume{
		Name:       name,
		Allocation: &libvirtxml.StorageVolumeSize{Unit: "bytes", Value: 0},
		Capacity:   &libvirtxml.StorageVolumeSize{Unit: "bytes", Value: size},
		Target:     &libvirtxml.StorageVolumeTarget{Format: &libvirtxml.StorageVolumeTargetFormat{Type: "qcow2"}},
		BackingStore: &libvirtxml.StorageVolumeBackingStore{
			Path:   image.Target.Path,
			Format: &libvirtxml.StorageVolumeTargetFormat{Type: formatOf(image)},
		},
	}
}

// formatOf returns the format that libvirt detected.
func formatOf(v libvirtxml.StorageVolume) string {
	if v.Target == nil || v.Target.Format == nil || v.Target.Format.Type == "" {
		return "raw"
	}
	return v.Target.Format.Type
}
