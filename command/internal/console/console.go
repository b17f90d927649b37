// Package console prints the lines of a run on a terminal that its command writes to as well.
//
// The command has the terminal itself, so its output is unknown here. It may have left the cursor within a line, as a prompt or a
// progress bar does. The console therefore inserts its lines above that of the cursor, and puts the cursor back.
package console

import (
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// The sequences of a VT102 around an inserted line. None changes the column of the cursor.
const (
	down, up      = "\x1bD", "\x1bM" // down scrolls at the bottom
	save, restore = "\x1b7", "\x1b8" // the cursor and its colours
	plain, insert = "\x1b[m", "\x1b[L"
)

// Console is a writer of whole lines. It is safe for concurrent use if its own writer is.
type Console struct {
	w      io.Writer
	shared atomic.Bool
}

// New returns a console for w, which need not be a terminal.
func New(w io.Writer) *Console { return &Console{w: w} }

// Columns returns the width of the terminal, or 0 without one.
func (c *Console) Columns() int { return cli.Columns(c.w) }

// Share says that a command writes to the terminal, until done is called.
func (c *Console) Share() (done func()) {
	kind := os.Getenv("TERM")
	c.shared.Store(c.Columns() > 0 && kind != "" && kind != "dumb")
	return func() { c.shared.Store(false) }
}

// HasRoom reports whether a line would now disturb no other program: the console can insert it, the job is in the foreground, and
// no pager or editor has the screen.
func (c *Console) HasRoom() bool {
	f, ok := c.w.(*os.File)
	return ok && c.shared.Load() && inLineMode(int(f.Fd()))
}

// Write writes whole lines.
func (c *Console) Write(lines []byte) (int, error) {
	columns := c.Columns()
	if !c.shared.Load() || columns == 0 {
		return c.w.Write(lines)
	}
	var text strings.Builder
	for line := range strings.Lines(string(lines)) {
		for row := range slices.Chunk([]rune(strings.TrimSuffix(line, "\n")), columns) {
			text.WriteString(down + up + save + plain + insert + "\r" + string(row) + "\r\n" + restore + down)
		}
	}
	if _, err := io.WriteString(c.w, text.String()); err != nil {
		return 0, err
	}
	return len(lines), nil
}
