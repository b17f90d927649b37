package controller

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	corev1 "k8s.io/api/core/v1"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

// maxUnpacked bounds a saved list, which came from a Secret.
const maxUnpacked = 4 * corev1.MaxSecretSize

var errArchiveFull = errors.New("the lists of all sources exceed 1 MiB when compressed: shorten them, or leave out unused columns")

// listArchive keeps the lists of all sources in one Secret, so that a replica needs no right to write any other.
type listArchive struct {
	proxySources
	secret ownSecret
}

var _ listsource.Archive = listArchive{}

// archiveKey has the UID, so that a new source does not inherit the list of a deleted one.
func archiveKey(w *wire) string { return fmt.Sprintf("%s.%s.%s", w.Namespace, w.Name, w.UID) }

func (a listArchive) Load(ctx context.Context, k proxy.Key) (_ []byte, last listsource.Status, err error) {
	w, err := a.object(k)
	if err == nil {
		err = decode(w.Status, &last)
	}
	if err != nil {
		return nil, last, err
	}
	var packed []byte
	err = a.secret.edit(ctx, func(all map[string][]byte) error {
		packed = all[archiveKey(w)]
		return nil
	})
	if err != nil || packed == nil {
		return nil, last, err
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, last, err
	}
	data, err := io.ReadAll(io.LimitReader(r, maxUnpacked))
	if err != nil {
		return nil, last, err
	}
	return data, last, nil
}

func (a listArchive) Save(ctx context.Context, k proxy.Key, data []byte) error {
	if err := a.source.ready(); err != nil {
		return err
	}
	packed, err := pack(data)
	if err != nil {
		return err
	}
	return a.secret.edit(ctx, func(all map[string][]byte) error {
		wanted, size := map[string]bool{}, 0
		for _, item := range a.source.cache.List() {
			w := item.(*wire)
			wanted[archiveKey(w)] = w.key() != k || data != nil
			if w.key() == k {
				all[archiveKey(w)] = packed
			}
		}
		maps.DeleteFunc(all, func(key string, _ []byte) bool { return !wanted[key] })
		for _, list := range all {
			size += len(list)
		}
		if size > corev1.MaxSecretSize {
			return errArchiveFull
		}
		return nil
	})
}

func pack(data []byte) ([]byte, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	err = errors.Join(err, w.Close())
	return b.Bytes(), err
}
