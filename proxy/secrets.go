package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/proxyfleet/fleet/secret"
)

// ErrSecretNotFound means that a Secret does not exist. [Secrets] may wrap it.
var ErrSecretNotFound = errors.New("secret not found")

// Secret is named data that does not print.
type Secret struct {
	Labels map[string]string
	Data   map[string]secret.Text
}

// Secrets resolve the references of a spec. All methods may be called concurrently.
type Secrets interface {
	// Get returns the Secret of that name, or an error that wraps [ErrSecretNotFound]. The returned Secret is not modified
	// afterwards.
	Get(ctx context.Context, namespace, name string) (Secret, error)
	// Watch calls fn with the name of each existing Secret, then of each that is added, changed or removed, until ctx ends (then
	// nil) or the watch is lost for good. The calls at the start leave no gap for a caller that read a Secret just before.
	// Changes coalesce; fn does not block.
	Watch(ctx context.Context, fn func(namespace, name string)) error
}

// Inputs are the resolved references of a spec.
type Inputs struct {
	CloudInit secret.Text
	Username  secret.Text
	Password  secret.Text
}

// InputError says that a reference of a spec could not be resolved. The fleet tries again when the Secret changes.
type InputError struct {
	// Reason is CloudInitError or CredentialsError: the reason of the condition Resolved.
	Reason string
	Err    error
}

// The reasons of an [InputError].
const (
	CloudInitError   = "CloudInitError"
	CredentialsError = "CredentialsError"
)

// Error says what could not be resolved.
func (e *InputError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *InputError) Unwrap() error { return e.Err }

// Resolve looks up what a spec refers to. Secrets is nil where there are none. An unresolved reference is an
// [InputError], and so are credentials of a Managed proxy that are both empty. A provider judges the rest.
func Resolve(ctx context.Context, secrets Secrets, namespace string, s Spec) (in Inputs, err error) {
	if c := s.CloudInit; c != nil {
		in.CloudInit = secret.New(c.Inline)
		if r := c.SecretRef; r != nil {
			if err = read(ctx, secrets, Key{namespace, r.Name}, CloudInitLabel, value{r.Key, &in.CloudInit}); err != nil {
				return Inputs{}, &InputError{CloudInitError, err}
			}
		}
	}
	if s.Credentials == nil {
		return in, nil
	}
	ref := s.Credentials.SecretRef
	err = read(ctx, secrets, Key{namespace, ref.Name}, CredentialsLabel,
		value{cmp.Or(ref.UsernameKey, "username"), &in.Username}, value{cmp.Or(ref.PasswordKey, "password"), &in.Password})
	if err == nil && s.Mode != External && in.Username.IsZero() && in.Password.IsZero() {
		err = fmt.Errorf("Secret %s/%s: user and password are both empty, and the proxy would ask its clients for nothing: "+
			"fill them in, with quotes if they begin with '!', '&' or '#', or remove spec.credentials", namespace, ref.Name)
	}
	if err != nil {
		return Inputs{}, &InputError{CredentialsError, err}
	}
	return in, nil
}

// value is a key of a Secret, and where its text goes.
type value struct {
	key  string
	text *secret.Text
}

// read reads values from one version of a Secret. A Secret without the label counts as missing.
func read(ctx context.Context, secrets Secrets, name Key, label string, values ...value) error {
	s, err := Secret{}, ErrSecretNotFound
	if secrets != nil {
		s, err = secrets.Get(ctx, name.Namespace, name.Name)
	}
	switch {
	case errors.Is(err, ErrSecretNotFound), err == nil && s.Labels[label] != "true":
		return fmt.Errorf("no Secret %v that is labelled %s: \"true\": %w", name, label, ErrSecretNotFound)
	case err != nil:
		return fmt.Errorf("Secret %v: %w", name, err)
	}
	for _, v := range values {
		var ok bool
		if *v.text, ok = s.Data[v.key]; !ok {
			return fmt.Errorf("Secret %v has no key %q: %w", name, v.key, ErrSecretNotFound)
		}
	}
	return nil
}

// secretRefs names the Secrets that a spec refers to.
func secretRefs(s Spec) (names []string) {
	if s.CloudInit != nil && s.CloudInit.SecretRef != nil {
		names = append(names, s.CloudInit.SecretRef.Name)
	}
	if s.Credentials != nil {
		names = append(names, s.Credentials.SecretRef.Name)
	}
	return names
}
