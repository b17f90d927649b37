package lease

import (
	"maps"
	"slices"
	"strconv"
)

// scope identifies a lane.
type scope struct {
	selector map[string]string
	target   string
	order    *order // nil for the store's policy
}

// appendKey appends a unique encoding of the scope.
func (s scope) appendKey(b []byte) []byte {
	if s.order != nil {
		b = append(strconv.AppendInt(b, int64(s.order.id), 10), '/')
	}
	b = appendText(b, s.target)
	if len(s.selector) > 1 {
		for _, k := range slices.Sorted(maps.Keys(s.selector)) {
			b = appendText(appendText(b, k), s.selector[k])
		}
		return b
	}
	for k, v := range s.selector { // nothing to sort
		b = appendText(appendText(b, k), v)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(append(strconv.AppendInt(b, int64(len(s)), 10), ':'), s...)
}
