package controller

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/proxyfleet/fleet/internal/pause"
)

const (
	handoverMessage = "leases" // key of the message in the Secret
	handoverTerm    = "term"   // key of a random text that identifies the last Take
	handoverTimeout = 10 * time.Second
	handoverRetries = 4
	handoverDelay   = 200 * time.Millisecond // before the first retry; it doubles
)

var errOtherTerm = errors.New("it belongs to another term")

// Handover passes one message from each leader to the next through a Secret. It needs the rights to get and update that Secret,
// and to create it if it does not exist. A call retries transient failures for about 3 seconds, and lasts at most 10.
// It is not safe for concurrent use.
type Handover struct {
	client          rest.Interface
	namespace, name string
	term            string
}

// NewHandover returns a handover through the Secret namespace/name. It sends no request.
func NewHandover(cfg *rest.Config, namespace, name string) (*Handover, error) {
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("handover: %w", err)
	}
	client, err := restClient(cfg, httpClient, corev1.SchemeGroupVersion, corev1.AddToScheme)
	if err != nil {
		return nil, fmt.Errorf("handover: %w", err)
	}
	return &Handover{client: client, namespace: namespace, name: name}, nil
}

// Take returns the message, if there is one, and removes it, so that no later leader gets an outdated one.
func (h *Handover) Take(ctx context.Context) (message []byte, err error) {
	h.term = rand.Text()
	err = h.edit(ctx, func(data map[string][]byte) error {
		if string(data[handoverTerm]) == h.term {
			// An earlier attempt has read the message, and only the answer to its write was lost.
			return nil
		}
		message, data[handoverTerm] = data[handoverMessage], []byte(h.term)
		delete(data, handoverMessage)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return message, nil
}

// Put stores a message. It fails if another replica has called Take since this one did.
func (h *Handover) Put(ctx context.Context, message []byte) error {
	return h.edit(ctx, func(data map[string][]byte) error {
		if term, taken := data[handoverTerm]; taken && string(term) != h.term {
			return errOtherTerm
		}
		data[handoverMessage] = message
		return nil
	})
}

// edit changes the data of the Secret, and starts again after a conflict or a transient failure.
func (h *Handover) edit(ctx context.Context, change func(data map[string][]byte) error) error {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	err := h.tryEdit(ctx, change)
	for retries := 0; err != nil && ctx.Err() == nil; err = h.tryEdit(ctx, change) {
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			continue
		}
		if retries == handoverRetries || handoverRefused(err) {
			break
		}
		pause.For(ctx, handoverDelay<<retries)
		retries++
	}
	if err != nil {
		return fmt.Errorf("handover through Secret %s/%s: %w", h.namespace, h.name, err)
	}
	return nil
}

// handoverRefused reports whether a retry would fail the same way.
func handoverRefused(err error) bool {
	return errors.Is(err, errOtherTerm) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

func (h *Handover) tryEdit(ctx context.Context, change func(data map[string][]byte) error) error {
	secret, write := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: h.name}}, h.client.Put().Name(h.name)
	err := h.client.Get().Namespace(h.namespace).Resource("secrets").Name(h.name).Do(ctx).Into(secret)
	if apierrors.IsNotFound(err) {
		write = h.client.Post()
	} else if err != nil {
		return err
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	if err := change(secret.Data); err != nil {
		return err
	}
	return write.Namespace(h.namespace).Resource("secrets").Body(secret).Do(ctx).Error()
}
