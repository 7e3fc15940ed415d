apiVersion: v2
name: vedette
description: Highly available Redis or Valkey with Sentinel, without an operator
type: application
version: 0.1.0
# The Vedette version, which is the default tag of its image.
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
keywords: [redis, valkey, sentinel, high availability]
annotations:
  artifacthub.io/category: database
