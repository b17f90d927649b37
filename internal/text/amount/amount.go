// Package amount formats sizes and shares for the status page and the command line.
package amount

import "fmt"

// Bytes formats a size in decimal units, which vendors bill by.
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	size, prefixes := float64(n)/1000, "kMGTPE"
	for size >= 999.95 {
		size, prefixes = size/1000, prefixes[1:]
	}
	return fmt.Sprintf("%.1f %cB", size, prefixes[0])
}

// Share formats a percentage, rounded down so that 100% means all. It is empty if whole is 0.
func Share(part, whole int64) string {
	if whole <= 0 {
		return ""
	}
	return fmt.Sprintf("%d%%", int(100*float64(part)/float64(whole)))
}
