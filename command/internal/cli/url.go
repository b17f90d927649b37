package cli

import "strings"

// IsURL reports whether an argument is a URL rather than a path. Messages must not quote it, because it may hold a key.
func IsURL(arg string) bool { return strings.Contains(arg, "://") }
