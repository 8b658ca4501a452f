apiVersion: v2
name: taffrail
description: A Kafka-compatible log. docs/operate/kubernetes.md is the manual of this chart.
type: application
version: 0.6.0
appVersion: "0.6.0"
# Each node takes its id from the label apps.kubernetes.io/pod-index, which 1.28 introduced.
kubeVersion: ">=1.28.0-0"
