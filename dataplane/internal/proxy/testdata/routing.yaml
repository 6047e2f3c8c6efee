services:
- url: http://${first}
  routes:
  - {name: books, paths: [/books]}
  - {name: rare-books, paths: [/books/rare]}
  - {name: isbn, paths: ['~/books/\d{4}'], regex_priority: 9}
  - {name: isbn-cover, paths: ['~/books/\w+/cover$'], regex_priority: 3}
  - {name: feed, paths: [/feed.xml]}
  - {name: umlaut, paths: [/bücher]}
  - {name: upload, paths: [/upload], methods: [PUT, MKCOL]}
  - {name: site, hosts: [www.shop.test]}
  - {name: subdomain, hosts: ["*.shop.test"]}
  - {name: any-tld, hosts: ["outlet.*"]}
  - {name: with-port, hosts: ["till.test:7000"]}
  - {name: any-plan, paths: [/offers]}
  - {name: paid-plan, paths: [/offers], headers: {x-plan: [gold, silver]}}
  - {name: gold-in-eu, paths: [/offers], headers: {x-plan: [gold], x-zone: [eu]}}
  - {name: trial-plan, paths: [/offers], headers: {x-plan: ['~*^trial-\d+$']}}
  - {name: vault, paths: [/vault], protocols: [https]}
  - {name: login, paths: [/login], protocols: [https], https_redirect_status_code: 308}
  - {name: signup, paths: [/signup], protocols: [https], https_redirect_status_code: 302}
- {url: "http://${first}", enabled: false, routes: [{name: retired, paths: [/retired]}]}
routes:
- {name: orphan, paths: [/orphan]}
