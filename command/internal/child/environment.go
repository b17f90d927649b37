package child

import (
	"slices"
	"strings"
)

// Environment is a list of variables, as [os.Environ] returns it.
type Environment []string

// Set returns the environment with variables that have one value. It removes their other spellings, which Python reads too.
func (e Environment) Set(value string, names ...string) Environment {
	e = e.without(names...)
	for _, name := range names {
		e = append(e, name+"="+value)
	}
	return e
}

func (e Environment) without(names ...string) Environment {
	return slices.DeleteFunc(slices.Clone(e), func(variable string) bool {
		have, _, _ := strings.Cut(variable, "=")
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, have) })
	})
}

// Exemptions returns the variables, with their values, that exempt hosts from the proxy.
func (e Environment) Exemptions() (found []string) {
	for _, variable := range e {
		if name, value, _ := strings.Cut(variable, "="); strings.EqualFold(name, "no_proxy") && strings.TrimSpace(value) != "" {
			found = append(found, variable)
		}
	}
	return found
}

// WithProxy returns the environment in which all requests go to the proxy at a URL, without exemptions.
func (e Environment) WithProxy(url string) Environment {
	return e.without("no_proxy", "npm_config_noproxy", "npm_config_proxy", "npm_config_https_proxy"). // some Node clients prefer those of npm
														Set(url, "http_proxy", "https_proxy", "all_proxy", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY").
														Set(url, "ws_proxy", "wss_proxy"). // for the WebSockets of aiohttp
														Set("1", "NODE_USE_ENV_PROXY")
}

// WithBundle returns the environment in which clients trust the certificates in a file.
func (e Environment) WithBundle(path string) Environment { return e.Set(path, e.bundleVariables()...) }

// bundleVariables name the roots of OpenSSL and Go, requests, curl, git and Node. Those of further clients count only if they are set,
// because they would take precedence.
func (e Environment) bundleVariables() []string {
	further := []string{"AWS_CA_BUNDLE", "HTTPLIB2_CA_CERTS", "NIX_SSL_CERT_FILE", "PIP_CERT"}
	further = slices.DeleteFunc(further, func(name string) bool { return e.get(name) == "" })
	return append([]string{"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "GIT_SSL_CAINFO", "NODE_EXTRA_CA_CERTS"}, further...)
}

func (e Environment) get(name string) string {
	for _, variable := range slices.Backward(e) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}
