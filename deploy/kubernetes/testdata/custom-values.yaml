image:
  pullSecrets: [{name: registry}]
settings: {plugins: "key-auth, cors", log_level: warn}
luaPlugins:
  my_auth:
    configMap: my-auth
    items: [{key: handler.lua, path: handler.lua}, {key: util.lua, path: lib/util.lua}]
admin: {guiURL: "https://ui.example.com", apiURL: "https://admin.example.com"}
cluster: {peers: false}
proxy: {type: ClusterIP, httpPort: 8080}
networkPolicy: {adminFrom: []}
controlPlane:
  settings: {audit_log: off, cluster_node_cert_grace: 86400000}
  extraEnv: [{name: TZ, value: UTC}]
dataPlane:
  autoscaling: {enabled: true}
  settings: {log_level: debug}
  podLabels: {team: edge}
  nodeSelector: {pool: edge}
  extraVolumes: [{name: tmp, emptyDir: {}}]
  extraVolumeMounts: [{name: tmp, mountPath: /tmp}]
