# A tenant's MCP tags match only in its own namespace.
{kind: KongPlugin, metadata: {name: mcp, annotations: {konghq.com/tags: "tools,tools@other"}}, plugin: ai-mcp-proxy, config: {mode: listener, server: {tag: tools}}}
---
{kind: KongPlugin, metadata: {name: mcp, namespace: trusted, annotations: {konghq.com/tags: tools}}, plugin: ai-mcp-proxy, config: {mode: listener, server: {tag: tools}}}
---
{kind: Ingress, metadata: {name: tools, annotations: {konghq.com/plugins: mcp}}}
---
{kind: Ingress, metadata: {name: tools, namespace: trusted, annotations: {konghq.com/plugins: mcp}}}
