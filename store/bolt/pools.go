package bolt

import (
	"encoding/json"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// bucketPools holds each pool, sealed, by namespace/name. The first pool creates it.
const bucketPools = "pools"

// Pools returns the pools in the file.
func (s *Store) Pools() *pool.Memory { return s.pools }

// savePool stores a pool, or removes it if p is nil.
func (j *journal) savePool(k proxy.Key, p *pool.Pool) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return j.write(func(tx *bbolt.Tx) error {
		pools, err := tx.CreateBucketIfNotExists([]byte(bucketPools))
		switch {
		case err != nil:
			return err
		case p == nil:
			return pools.Delete([]byte(k.String()))
		}
		return pools.Put([]byte(k.String()), seal(text))
	})
}

func (s *Store) loadPools(tx *bbolt.Tx) (err error) {
	var all []*pool.Pool
	if pools := tx.Bucket([]byte(bucketPools)); pools != nil {
		err = pools.ForEach(func(k, v []byte) error {
			p := new(pool.Pool)
			if err := decodeInto(k, v, p, &p.Key); err != nil {
				return fmt.Errorf("pool %s cannot be read: %w", k, err)
			}
			all = append(all, p)
			return nil
		})
	}
	s.pools = pool.NewMemory(s.journal.savePool, all...)
	return err
}
