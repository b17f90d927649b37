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

// timeout bounds a transaction, because all writes wait for it.
const timeout = 10 * time.Second

const schema = `CREATE TABLE IF NOT EXISTS proxies (
	fleet text, namespace text, name text, record json NOT NULL,
	PRIMARY KEY (fleet, namespace, name))`

// Open loads the records of a fleet into a store that writes each change to db. Only one process at a time may open a fleet: a
// store does not see the writes of another, and its garbage collection would delete their instances.
func Open(ctx context.Context, db *sql.DB, fleet string, secrets proxy.Secrets) (*proxy.Memory, error) {
	j := journal{db, fleet}
	if err := j.transact(ctx, createTable); err != nil {
		return nil, fmt.Errorf("creating the table: %w", err)
	}
	var records []proxy.Record
	err := j.transact(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
		records, err = j.load(ctx, tx)
		return err
	})
	if err != nil { // never start with some of the records
		return nil, fmt.Errorf("loading the records: %w", err)
	}
	return proxy.NewMemory(proxy.MemoryConfig{Fleet: fleet, Secrets: secrets, Journal: j, Records: records}), nil
}

// createTable looks first, because IF NOT EXISTS needs the right to create a table even if it exists.
func createTable(ctx context.Context, tx *sql.Tx) error {
	var exists bool
	if err := tx.QueryRowContext(ctx, `SELECT to_regclass('proxies') IS NOT NULL`).Scan(&exists); err != nil || exists {
		return err
	}
	_, err := tx.ExecContext(ctx, schema)
	return err
}

type journal struct {
	db    *sql.DB
	fleet string
}

func (j journal) load(ctx context.Context, tx *sql.Tx) (records []proxy.Record, err error) {
	rows, err := tx.QueryContext(ctx, `SELECT record FROM proxies WHERE fleet = $1`, j.fleet)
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
	return j.transact(context.Background(), func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, query, args...)
		return err
	})
}

// transact runs work in a transaction, and abandons that at the timeout: on a silent connection, lib/pq ignores the context and
// returns only when TCP gives up. An abandoned statement may still arrive, but is not committed, so it cannot undo a later write.
func (j journal) transact(ctx context.Context, work func(context.Context, *sql.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- j.run(ctx, work) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("PostgreSQL has not answered: %w", ctx.Err())
	}
}

func (j journal) run(ctx context.Context, work func(context.Context, *sql.Tx) error) error {
	tx, err := j.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // after Commit it does nothing
	// The server must release the locks of an abandoned transaction by itself.
	if _, err := tx.ExecContext(ctx, fmt.Sprint("SET LOCAL idle_in_transaction_session_timeout = ", timeout.Milliseconds())); err != nil {
		return err
	}
	if err := work(ctx, tx); err != nil {
		return err
	}
	return tx.Commit()
}
