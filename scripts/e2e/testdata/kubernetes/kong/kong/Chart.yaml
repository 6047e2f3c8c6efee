apiVersion: v2
name: kong
description: A stand-in for Kong's chart, whose pods run the example upstream
version: 0.0.0
