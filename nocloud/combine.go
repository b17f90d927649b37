package nocloud

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/mail"
	"strings"

	"github.com/proxyfleet/fleet/secret"
)

// Combine joins two cloud-init documents into one multipart message:
// https://docs.cloud-init.io/en/latest/explanation/format.html#mime-multi-part-archive
//
// A document may have any format that cloud-init reads, including multipart, and keeps its bytes. A gzipped one is decompressed,
// because cloud-init corrupts non-ASCII text in compressed parts. If one document is empty, the other is returned unchanged. If two
// cloud-config documents share a key, the second wins.
func Combine(first, second secret.Text) secret.Text {
	switch {
	case first.IsZero():
		return second
	case second.IsZero():
		return first
	}
	boundary := boundaryOf(first, second)
	var message strings.Builder
	fmt.Fprintf(&message, "Content-Type: multipart/mixed; boundary=%q\nMIME-Version: 1.0\n\n", boundary)
	for _, document := range []secret.Text{first, second} {
		fmt.Fprintf(&message, "--%s\n%s\n", boundary, part(document.Reveal()))
	}
	fmt.Fprintf(&message, "--%s--\n", boundary)
	return secret.New(message.String())
}

// boundaryOf returns a MIME boundary. It is a digest of both documents, so neither contains it.
func boundaryOf(first, second secret.Text) string {
	return fmt.Sprintf("==%x==", sha256.Sum256([]byte(first.Reveal()+"\x00"+second.Reveal())))
}

// part returns a document as a MIME part with headers.
func part(document string) string {
	document = unzipped(document)
	if isMessage(document) {
		return document
	}
	return encoded(document)
}

// unzipped decompresses a document. One that is not valid gzip or exceeds 16 MiB is returned unchanged, for cloud-init to judge.
func unzipped(document string) string {
	const most = 16 << 20
	r, err := gzip.NewReader(strings.NewReader(document))
	if err != nil {
		return document
	}
	plain, err := io.ReadAll(io.LimitReader(r, most+1))
	if err != nil || len(plain) > most {
		return document
	}
	return string(plain)
}

// encoded returns a base64 text/plain part. Cloud-init detects the format from its first line.
func encoded(document string) string {
	const width = 76 // RFC 2045
	var b strings.Builder
	b.WriteString("Content-Type: text/plain; charset=\"utf-8\"\nContent-Transfer-Encoding: base64\n\n")
	for text := base64.StdEncoding.EncodeToString([]byte(document)); text != ""; {
		n := min(width, len(text))
		b.WriteString(text[:n] + "\n")
		text = text[n:]
	}
	return b.String()
}

// isMessage reports whether a document is a multipart message, which is a valid part already.
func isMessage(document string) bool {
	message, err := mail.ReadMessage(strings.NewReader(document))
	return err == nil && strings.HasPrefix(message.Header.Get("Content-Type"), "multipart/")
}
