# An invalid log-only plugin refuses no request, unless it authenticates.
{kind: KongPlugin, metadata: {name: trial, annotations: {konghq.com/tags: sluice-log-only}}, plugin: bot-detection}
---
{kind: KongPlugin, metadata: {name: invalid, annotations: {konghq.com/tags: sluice-log-only}}, plugin: acl}
---
{kind: KongPlugin, metadata: {name: login, annotations: {konghq.com/tags: sluice-log-only}}, plugin: key-auth}
---
kind: KongClusterPlugin
metadata: {name: everywhere, labels: {global: "true"}, annotations: {konghq.com/tags: sluice-log-only, kubernetes.io/ingress.class: sluice}}
plugin: acl
---
{kind: Ingress, metadata: {name: served, annotations: {konghq.com/plugins: "trial,invalid"}}}
---
{kind: Ingress, metadata: {name: denied, annotations: {konghq.com/plugins: login}}}
