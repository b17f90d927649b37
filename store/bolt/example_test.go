package bolt_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/store/bolt"
)

// A proxy that is declared in a state file is there after a restart. The store is what fleet.Config takes.
func Example() {
	if err := declareAndReopen(context.Background()); err != nil {
		log.Fatal(err)
	}
	// Output: berlin is at proxy.example.com
}

func declareAndReopen(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "fleet")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	config, key := bolt.Config{Path: filepath.Join(dir, "fleet.db")}, proxy.Key{Namespace: "default", Name: "berlin"}

	store, err := bolt.Open(config)
	if err != nil {
		return err
	}
	spec := proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "proxy.example.com", Port: 3128}}
	_, err = store.Put(ctx, key, proxy.Declaration{Spec: spec}, "example")
	if err := errors.Join(err, store.Close()); err != nil {
		return err
	}

	if store, err = bolt.Open(config); err != nil {
		return err
	}
	defer store.Close()
	p, err := store.Get(ctx, key)
	if err != nil {
		return err
	}
	fmt.Println(p.Name, "is at", p.Spec.Endpoint.Host)
	return nil
}
