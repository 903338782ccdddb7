apiVersion: v2
name: millrace
description: A Millrace cluster, an event streaming platform that speaks Kafka's protocol
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"
