// Package textfile reads and decodes text as editors and shells save it.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// Decode converts UTF-16 with a byte-order mark, which Windows PowerShell writes, to UTF-8. It drops the marks at
// the beginning of lines, where concatenated files have them, and ends lines with LF. It keeps invalid bytes.
func Decode(data []byte) ([]byte, error) {
	var err error
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		data, err = decodeUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		data, err = decodeUTF16(data, binary.BigEndian)
	}
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(data[:min(len(data), 8)], 0) >= 0 {
		return nil, errors.New("is binary, UTF-32, or UTF-16 without a byte-order mark: save the file as UTF-8 text")
	}
	for _, end := range []string{"\r\n", "\r", "\n" + byteOrderMark} {
		if bytes.Contains(data, []byte(end)) { // ReplaceAll copies in any case
			data = bytes.ReplaceAll(data, []byte(end), []byte("\n"))
		}
	}
	return bytes.TrimLeft(data, byteOrderMark), nil
}

func decodeUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	text := []byte(string(utf16.Decode(units)))
	if len(data)%2 != 0 || bytes.ContainsRune(text, utf8.RuneError) {
		return nil, errors.New("is UTF-16 that is cut off or damaged: save the file as UTF-8")
	}
	return text, nil
}
