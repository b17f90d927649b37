package check

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"
)

const barWidth = 30

// bar shows progress at a terminal, and nothing elsewhere.
type bar struct {
	mu          sync.Mutex
	w           io.Writer
	done, total int
}

func newBar(w io.Writer, total int) *bar {
	if f, ok := w.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		w = io.Discard
	}
	b := &bar{w: w, total: total}
	b.draw()
	return b
}

func (b *bar) advance() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done++; b.done%(1+b.total/500) == 0 {
		b.draw()
	}
}

func (b *bar) draw() {
	fmt.Fprintf(b.w, "\r[%-*s] %d/%d", barWidth, strings.Repeat("=", barWidth*b.done/b.total), b.done, b.total)
}

func (b *bar) clear() { fmt.Fprintf(b.w, "\r%*s\r", barWidth+20, "") }
