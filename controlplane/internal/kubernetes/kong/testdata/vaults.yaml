{kind: KongVault, metadata: {name: a, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {backend: env, prefix: app, config: {prefix: APP_}}}
---
{kind: KongVault, metadata: {name: b, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {backend: env, prefix: app}}
---
{kind: KongVault, metadata: {name: unknown, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {backend: nope, prefix: other}}
---
{kind: KongVault, metadata: {name: foreign, annotations: {}}, spec: {backend: env, prefix: foreign}}
