package discovery

import (
	"net/http"
	"time"
)

// stallTimeout is how long a client may pause in reading a backup.
const stallTimeout = 30 * time.Second

// backup streams the fleet's state. A failure after the first byte cuts the connection, because the status was sent already.
func (a *api) backup(w http.ResponseWriter, r *http.Request) error {
	if a.Backup == nil {
		return NotOffered("this fleet keeps no state that could be backed up here")
	}
	s := &stream{w: w, conn: http.NewResponseController(w)}
	err := a.Backup(s)
	if err != nil && s.started {
		a.Logger.ErrorContext(r.Context(), "backup failed", "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// stream is a response writer that extends its deadline with each write.
type stream struct {
	w       http.ResponseWriter
	conn    *http.ResponseController
	started bool
}

func (s *stream) Write(b []byte) (int, error) {
	if !s.started {
		s.w.Header().Set("Content-Type", "application/octet-stream")
		s.started = true
	}
	// An error means that the connection has no deadline to extend.
	_ = s.conn.SetWriteDeadline(time.Now().Add(stallTimeout))
	return s.w.Write(b)
}
