apiVersion: v2
name: dkv
description: A replicated key-value store with a REST API and etcd's API
type: application
version: 0.11.0
appVersion: 0.11.0
# The disruption budget's unhealthyPodEvictionPolicy needs 1.27.
kubeVersion: ">=1.27.0-0"
keywords: [key-value, raft, etcd]
