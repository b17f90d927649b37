package logging

import "context"

type stdoutKey struct{}

// ReserveStdout returns a context which says that standard output belongs to a child process.
func ReserveStdout(ctx context.Context) context.Context {
	return context.WithValue(ctx, stdoutKey{}, true)
}

// StdoutReserved reports whether a context descends from [ReserveStdout]. Telemetry must then stay out of standard output.
func StdoutReserved(ctx context.Context) bool { return ctx.Value(stdoutKey{}) != nil }
