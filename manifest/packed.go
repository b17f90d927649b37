package manifest

import (
	"maps"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// login is the data of a Secret that has only the keys username and password.
type login struct{ username, password secret.Text }

func (l login) secret(labels map[string]string) proxy.Secret {
	return proxy.Secret{Labels: labels, Data: map[string]secret.Text{"username": l.username, "password": l.password}}
}

// packedSecret is a Secret as [Secrets] keep it. A list has a login for each line, and a map takes 16 times its memory.
type packedSecret struct {
	labels map[string]string
	login  login
	data   map[string]secret.Text // if login is zero
}

func pack(s proxy.Secret) packedSecret {
	username, password := s.Data["username"], s.Data["password"]
	if _, ok := s.Data["password"]; ok && !username.IsZero() && len(s.Data) == 2 {
		return packedSecret{labels: s.Labels, login: login{username, password}}
	}
	return packedSecret{labels: s.Labels, data: s.Data}
}

func (p packedSecret) unpack() proxy.Secret {
	if p.login == (login{}) {
		return proxy.Secret{Labels: p.labels, Data: p.data}
	}
	return p.login.secret(p.labels)
}

func (p packedSecret) equal(o packedSecret) bool {
	return p.login.username.Equal(o.login.username) && p.login.password.Equal(o.login.password) &&
		maps.Equal(p.labels, o.labels) && maps.EqualFunc(p.data, o.data, secret.Text.Equal)
}
