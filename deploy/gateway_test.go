package deploy

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const gateways = "Deployment proxyfleet/proxyfleet-gateway"

func TestGatewaysShareTheCAButNoCredentials(t *testing.T) {
	t.Parallel()
	all := parse(t, charted(t, "--set=gateway.enabled=true,gateway.token.secretName=own,inspect.hosts={*},serviceMonitor.enabled=true",
		"--set=env[0].name=CLOUD_KEY,volumes[0].name=cloud,volumes[0].secret.secretName=cloud"))
	pod := typed[appsv1.Deployment](t, all, gateways).Spec.Template.Spec
	var secrets []string
	for _, v := range pod.Volumes {
		secrets = append(secrets, v.Secret.SecretName)
	}
	if want := []string{"proxyfleet-clients", "own", "proxyfleet-ca"}; !slices.Equal(secrets, want) {
		t.Errorf("the gateways mount %v, want %v", secrets, want)
	}
	if *pod.AutomountServiceAccountToken || pod.ServiceAccountName == "proxyfleet" || len(pod.Containers[0].Env) > 0 {
		t.Errorf("the gateways have credentials of the replicas: %v", &pod)
	}
}

func TestGatewaysGetATokenOfTheRoleLease(t *testing.T) {
	t.Parallel()
	all := parse(t, charted(t, "--set=gateway.enabled=true"))
	const name = "proxyfleet-gateway-token"
	if token := typed[corev1.Secret](t, all, "Secret proxyfleet/"+name).Data["token"]; len(token) < 32 {
		t.Errorf("the token has %d bytes", len(token))
	}
	mounts := func(pod corev1.PodSpec, secret string) bool {
		return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Secret != nil && v.Secret.SecretName == secret })
	}
	gateway := typed[appsv1.Deployment](t, all, gateways).Spec.Template.Spec
	if !mounts(gateway, name) || mounts(gateway, "proxyfleet-token") {
		t.Errorf("the gateways mount %v, want their own token and not the admin's", gateway.Volumes)
	}
	replica := typed[appsv1.Deployment](t, all, "Deployment proxyfleet/proxyfleet").Spec.Template.Spec
	if !mounts(replica, name) || !slices.Contains(replica.Containers[0].Args, "--lease-token-file=/etc/proxyfleet/gateway-token/token") {
		t.Errorf("the replicas do not accept that token: %v", replica.Containers[0].Args)
	}
}

func TestEachServiceSelectsItsOwnPods(t *testing.T) {
	t.Parallel()
	all := parse(t, charted(t, "--set=gateway.enabled=true"))
	names := []string{"proxyfleet", "proxyfleet-gateway"}
	for _, service := range names {
		selector := labels.SelectorFromSet(typed[corev1.Service](t, all, "Service proxyfleet/"+service).Spec.Selector)
		for _, deployment := range names {
			if got := selector.Matches(podOf(t, all, deployment).labels); got != (service == deployment) {
				t.Errorf("the Service %s selects the pods of %s: %v", service, deployment, got)
			}
		}
	}
}

func TestGatewayAutoscaling(t *testing.T) {
	t.Parallel()
	const enabled = "--set=gateway.enabled=true,gateway.autoscaling.enabled=true"
	all := parse(t, charted(t, enabled))
	target := typed[autoscalingv2.HorizontalPodAutoscaler](t, all, "HorizontalPodAutoscaler proxyfleet/proxyfleet-gateway").Spec.ScaleTargetRef
	if target.Kind+" proxyfleet/"+target.Name != gateways {
		t.Errorf("the autoscaler scales %v", target)
	}
	if typed[appsv1.Deployment](t, all, gateways).Spec.Replicas != nil {
		t.Error("the Deployment sets replicas, so each upgrade would undo the autoscaler's work")
	}
	for field, value := range map[string]string{"gateway.autoscaling.maxReplicas": "1", "gateway.resources.requests.cpu": "null"} {
		_, err := attempt(t, "helm", "template", "deploy/helm/proxyfleet", enabled, "--set="+field+"="+value)
		if err == nil || strings.Count(err.Error(), field) < 2 { // the error also quotes the command
			t.Errorf("with %s=%s: got %v, want an error that names the field", field, value, err)
		}
	}
}
