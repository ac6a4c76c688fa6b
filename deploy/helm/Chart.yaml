apiVersion: v2
name: distlog
description: A replicated commit log with ports for gRPC, HTTP and Kafka's clients
type: application
version: 1.5.0
appVersion: 1.5.0
