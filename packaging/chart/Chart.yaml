apiVersion: v2
name: klamm
description: A cluster of klamm, a broker for Kafka's protocol, without an operator
type: application
version: 0.7.0
appVersion: 0.7.0
# Brokers take their ids from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
