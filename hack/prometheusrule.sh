#!/bin/bash
# Writes the PrometheusRule of the alerts, because kustomize cannot include a file in an object.
set -euo pipefail
cd "$(dirname "$0")/../deploy/observability"
cat >prometheusrule.yaml <<YAML
# Generated from alerts.yaml by hack/prometheusrule.sh. DO NOT EDIT.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: proxyfleet
  namespace: proxyfleet
  labels:
    app.kubernetes.io/name: proxyfleet
    app.kubernetes.io/instance: proxyfleet
spec:
$(sed '/^#/d; s/^./  &/' alerts.yaml)
YAML
