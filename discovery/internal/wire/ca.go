package wire

// CA is the authority of a gateway that inspects HTTPS.
type CA struct {
	// Certificate is in PEM form.
	Certificate string `json:"certificate"`
}
