apiVersion: v2
name: vedette
description: Highly available Redis with Sentinel, without an operator
type: application
version: 0.1.0
# The Vedette version. Changing it replaces the pods.
appVersion: 0.1.0
kubeVersion: ">=1.20.0-0"
keywords: [redis, valkey, sentinel, high availability]
