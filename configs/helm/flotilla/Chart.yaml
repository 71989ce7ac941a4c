apiVersion: v2
name: flotilla
description: A durable, replicated log that speaks the Kafka protocol
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.31.0-0" # for the start ordinal of a StatefulSet
keywords: [kafka, streaming, raft]
