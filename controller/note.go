package controller

import "context"

// noteKey is the key of the note in the Secret of a [Handover].
const noteKey = "note"

// AmendNote changes a text that stays in the Secret beside the messages, so that it outlasts a leader that is killed. The service
// keeps the counts of byte limits there. It calls change again after a conflict. Unlike Take and Put it may be called at any time.
func (h *Handover) AmendNote(ctx context.Context, change func(old string) (string, error)) error {
	return h.edit(ctx, func(data map[string][]byte) error {
		text, err := change(string(data[noteKey]))
		data[noteKey] = []byte(text)
		return err
	})
}
