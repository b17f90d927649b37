// Package postgres keeps the records of a fleet in PostgreSQL. It implements [proxy.Journal], and leaves versions, watches and
// validation to [proxy.Memory].
package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// writeTimeout bounds a write, because all others wait for it.
const writeTimeout = 10 * time.Second

const schema = `CREATE TABLE IF NOT EXISTS proxies (
	fleet text, namespace text, name text, record json NOT NULL,
	PRIMARY KEY (fleet, namespace, name))`

// Open loads the records of a fleet into a store that writes each change to db. Only one process at a time may open a fleet: a
// store does not see the writes of another, and its garbage collection would delete their instances.
func Open(ctx context.Context, db *sql.DB, fleet string, secrets proxy.Secrets) (*proxy.Memory, error) {
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return nil, fmt.Errorf("creating the table: %w", err)
	}
	j := journal{db, fleet}
	records, err := j.load(ctx)
	if err != nil { // never start with some of the records
		return nil, fmt.Errorf("loading the records: %w", err)
	}
	return proxy.NewMemory(proxy.MemoryConfig{Fleet: fleet, Secrets: secrets, Journal: j, Records: records}), nil
}

type journal struct {
	db    *sql.DB
	fleet string
}

func (j journal) load(ctx context.Context) (records []proxy.Record, err error) {
	rows, err := j.db.QueryContext(ctx, `SELECT record FROM proxies WHERE fleet = $1`, j.fleet)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var data []byte
		if err := rows.Scan(&data); err != nil {
			return nil, err
		}
		var r proxy.Record
		if err := json.Unmarshal(data, &r); err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	return records, rows.Err()
}

// Save implements [proxy.Journal].
func (j journal) Save(r proxy.Record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return j.exec(`INSERT INTO proxies VALUES ($1, $2, $3, $4)
		ON CONFLICT (fleet, namespace, name) DO UPDATE SET record = excluded.record`, j.fleet, r.Namespace, r.Name, string(data))
}

// Remove implements [proxy.Journal].
func (j journal) Remove(k proxy.Key) error {
	return j.exec(`DELETE FROM proxies WHERE fleet = $1 AND namespace = $2 AND name = $3`, j.fleet, k.Namespace, k.Name)
}

func (j journal) exec(query string, args ...any) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	_, err := j.db.ExecContext(ctx, query, args...)
	return err
}
