apiVersion: v2
name: distlog
description: A replicated commit log with ports for gRPC, HTTP and Kafka's clients
type: application
version: 2.0.0
appVersion: 2.0.0
