apiVersion: v2
name: strobe
description: Metrics, logs, alerts and dashboards for a Kubernetes cluster
type: application
version: 0.1.3
appVersion: 0.1.3
kubeVersion: ">=1.25.0-0"
