package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// location is a cluster, and the namespace of this process in it.
type location struct {
	rest      *rest.Config
	namespace string
}

// namespaceFile holds the namespace of a pod.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// locate finds the cluster: that of --kubeconfig, else the one that this process runs in, else the one that kubectl would use.
func (m *mode) locate() (location, error) {
	if m.kubeconfig == "" {
		if inside, err := rest.InClusterConfig(); err == nil {
			namespace, err := os.ReadFile(namespaceFile)
			if err != nil {
				return location{}, fmt.Errorf("--kubernetes: reading the namespace of this pod: %w", err)
			}
			return location{inside, strings.TrimSpace(string(namespace))}, nil
		}
	}
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = m.kubeconfig
	outside := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil)
	config, err := outside.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return location{}, errors.New("--kubernetes: no cluster was found: this process is not in one, and neither --kubeconfig nor KUBECONFIG names a file that says where one is")
	}
	if err != nil {
		return location{}, fmt.Errorf("--kubernetes: no cluster was found: %w", err)
	}
	namespace, _, err := outside.Namespace()
	return location{config, namespace}, err
}
