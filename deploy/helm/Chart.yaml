apiVersion: v2
name: distlog
description: A replicated commit log with ports for gRPC, HTTP and Kafka's clients
type: application
version: 2.1.0
appVersion: 2.1.0
