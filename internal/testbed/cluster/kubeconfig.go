package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Kubeconfig returns the path of the administrator's kubeconfig.
func (c *Cluster) Kubeconfig() string { return c.path("admin.kubeconfig") }

// KubeconfigFor writes a kubeconfig with a token of a ServiceAccount, which must be there, and returns its path. The token lasts a day.
func (c *Cluster) KubeconfigFor(ctx context.Context, namespace, serviceAccount string) (string, error) {
	token, err := c.Kubectl(ctx, "create", "token", serviceAccount, "--namespace="+namespace, "--duration=24h")
	if err != nil {
		return "", err
	}
	path := c.path(namespace + "." + serviceAccount + ".kubeconfig")
	return path, writeKubeconfig(path, c.address, c.authority.pem, map[string]any{"token": token})
}

// KubectlPath is where kubectl is.
func (c *Cluster) KubectlPath() string { return c.programs["kubectl"] }

// Kubectl runs kubectl as the administrator, and returns what it printed.
func (c *Cluster) Kubectl(ctx context.Context, args ...string) (string, error) {
	return c.KubectlInput(ctx, "", args...)
}

// KubectlInput is Kubectl with a standard input, as for "apply -f -".
func (c *Cluster) KubectlInput(ctx context.Context, stdin string, args ...string) (string, error) {
	command := exec.CommandContext(ctx, c.KubectlPath(), append([]string{"--kubeconfig=" + c.Kubeconfig()}, args...)...)
	command.Env = append(os.Environ(), "KUBECACHEDIR="+c.path("kubectl"), "KUBERC=off", rareCollections)
	command.Stdin = strings.NewReader(stdin)
	return output(command)
}

// AwaitCRDs waits until the API server serves the kinds of all CustomResourceDefinitions. "kubectl wait" is not enough: it fails on
// a definition that has no conditions yet, and may return before discovery lists the kind.
func (c *Cluster) AwaitCRDs(ctx context.Context) error {
	names, err := c.Kubectl(ctx, "get", "crd", "--output=jsonpath={.items[*].metadata.name}")
	if err != nil {
		return err
	}
	return c.api.until(ctx, func(ctx context.Context) error {
		_, err := c.Kubectl(ctx, "get", strings.ReplaceAll(names, " ", ","))
		return err
	})
}

// writeKubeconfig writes NAME.kubeconfig for a user with a certificate who reaches the API server at address.
func (c *Cluster) writeKubeconfig(name, user, group, address string) error {
	var groups []string
	if group != "" {
		groups = []string{group}
	}
	certificate, key, err := c.authority.user(user, groups...)
	if err != nil {
		return err
	}
	login := map[string]any{"client-certificate-data": certificate, "client-key-data": key}
	return writeKubeconfig(c.path(name+".kubeconfig"), address, c.authority.pem, login)
}

func writeKubeconfig(path, address string, authority []byte, login map[string]any) error {
	server := map[string]any{"server": "https://" + address, "certificate-authority-data": authority, "tls-server-name": "localhost"}
	data, err := json.MarshalIndent(map[string]any{
		"apiVersion":      "v1",
		"kind":            "Config",
		"clusters":        []any{map[string]any{"name": "test", "cluster": server}},
		"users":           []any{map[string]any{"name": "test", "user": login}},
		"contexts":        []any{map[string]any{"name": "test", "context": map[string]any{"cluster": "test", "user": "test"}}},
		"current-context": "test",
	}, "", "  ")
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, data, 0o600)
}
