services:
- url: http://${first}
  routes:
  - {name: shop, expression: 'http.path ^= "/shop"', priority: 10}
  - {name: write, expression: 'http.path ^= "/shop" && http.method != "GET"', priority: 20}
  - {name: tenant, expression: 'http.host =^ ".tenant.test" && http.headers.x_plan == "gold"'}
  - {name: invoice, expression: 'http.path ~ r#"^/invoices/(?<year>\d{4})"#'}
  - {name: beta, expression: 'http.queries.channel == "beta" || any(lower(http.headers.x_channel)) == "beta"'}
  - {name: profile, expression: 'http.path.segments.1 == "profile" && http.path.segments.len == 2'}
  - {name: local, expression: 'net.src.ip in 127.0.0.0/8 && net.dst.port == ${port} && http.path == "/local"'}
  - {name: report, expression: 'http.path =^ ".pdf" && !(http.path contains "draft")', strip_path: false}
  - {name: classic, paths: [/classic]}
