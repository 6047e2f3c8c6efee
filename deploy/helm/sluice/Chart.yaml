apiVersion: v2
name: sluice
description: Sluice, an API gateway compatible with Kong
type: application
version: 0.13.0-dev
appVersion: 0.13.0-dev
kubeVersion: ">=1.25.0-0"
home: https://github.com/sluice-gateway/sluice
