# A route path names the service path, path_handling and strip_path. Those with "dir" end in a slash.
services:
- url: http://${first}
  routes:
  - {paths: [/none-v0-strip], path_handling: v0, strip_path: true}
  - {paths: [/none-v0-keep], path_handling: v0, strip_path: false}
  - {paths: [/none-v0-dir/], path_handling: v0, strip_path: true}
- url: http://${first}/api
  routes:
  - {paths: [/file-v0-strip], path_handling: v0, strip_path: true}
  - {paths: [/file-v0-keep], path_handling: v0, strip_path: false}
  - {paths: [/file-v0-dir/], path_handling: v0, strip_path: true}
  - {paths: [/file-v1-strip], path_handling: v1, strip_path: true}
  - {paths: [/file-v1-keep], path_handling: v1, strip_path: false}
  - {paths: [/file-v1-dir/], path_handling: v1, strip_path: true}
- url: http://${first}/api/
  routes:
  - {paths: [/slash-v0-strip], path_handling: v0, strip_path: true}
  - {paths: [/slash-v0-keep], path_handling: v0, strip_path: false}
  - {paths: [/slash-v0-dir/], path_handling: v0, strip_path: true}
