package listsource

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/proxyfleet/fleet/internal/listformat"
	"github.com/proxyfleet/fleet/internal/textfile"
	"github.com/proxyfleet/fleet/proxy"
)

// savedCopy is the private file with the last good content of a source. Without a path it keeps nothing.
type savedCopy struct{ path string }

func savedIn(dir string, k proxy.Key) savedCopy {
	if dir == "" {
		return savedCopy{}
	}
	return savedCopy{filepath.Join(dir, k.Namespace+"."+k.Name+".json")}
}

// load returns nil if there is no copy.
func (s savedCopy) load() (c *content, err error) {
	data, err := textfile.Read(s.path, 4*listformat.MaxSize)
	if err == nil && (json.Unmarshal(data, &c) != nil || c == nil || len(c.Pages) == 0) {
		err = errors.New("is damaged")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s %w", s.path, err)
	}
	return c, nil
}

// store replaces the copy atomically.
func (s savedCopy) store(c *content) error {
	if s.path == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(s.path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(c), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), s.path)
}

func (s savedCopy) remove() error {
	if err := os.Remove(s.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
