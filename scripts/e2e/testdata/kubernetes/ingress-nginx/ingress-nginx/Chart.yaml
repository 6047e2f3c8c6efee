apiVersion: v2
name: ingress-nginx
description: A stand-in for ingress-nginx's chart, whose pods run the example upstream
version: 0.0.0
