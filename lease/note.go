package lease

import (
	"context"
	"time"
)

const (
	// noteKey is Record.Key for the note of the store's owner. Like a learned pace, it has the form of a cooldown that has opened.
	noteKey = "@note"
	// noteTTL is for how long an earlier release keeps that record.
	noteTTL = 31 * 24 * time.Hour
)

// AmendNote changes a short text that the store keeps in its [Log] for its owner, and waits until the change is durable. The
// service keeps the counts of byte limits there. The text is empty at first. change must not call the store; its error leaves the
// text as it is. After any other error the change may still become durable.
func (m *Memory) AmendNote(ctx context.Context, change func(old string) (string, error)) error {
	if err := m.awaitLog(ctx); err != nil {
		return err
	}
	if err := m.amendNote(change); err != nil {
		return err
	}
	return m.sync(ctx, 0)
}

func (m *Memory) amendNote(change func(string) (string, error)) error {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	text, err := change(m.note)
	if err == nil && text != m.note {
		m.note = text
		m.log.add(Record{Key: noteKey, Incarnation: text, Opened: true, Until: now, Window: noteTTL, Change: now.Add(noteTTL)})
	}
	return err
}
