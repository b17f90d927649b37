package lease

// Signs mark a response as a refusal. One sign that matches is enough. The zero value matches nothing.
type Signs struct {
	// Status is the status of the response. Defaults to none.
	Status int
	// Header is the name of a header, or "Name: text" if its value must contain a text. Case is ignored. Defaults to none.
	Header string
	// Redirect is a prefix of the path that a redirect leads to, such as "/captcha". Defaults to none.
	Redirect string
	// Text occurs in the beginning of the body, after decompression. Defaults to none.
	Text string
}
