# A store with each case that decides where an entity goes in a dump, in which order, and whether with its ID.
# responses.txt has its dumps by release 0.8.0.
_format_version: "3.0"
ca_certificates:
  - {id: 00000000-0000-4000-8000-000000000001, cert: "-----BEGIN CERTIFICATE-----\nMIIBMDCB46ADAgECAhQCf87hu3NhngKzlOY3s9PJwiXJ3zAFBgMrZXAwDTELMAkG\nA1UEAwwCY2EwIBcNMjcwMTAyMTM0NDA1WhgPMjEyNjEyMDkxMzQ0MDVaMA0xCzAJ\nBgNVBAMMAmNhMCowBQYDK2VwAyEADZLi5J9PuRQfPOp/x4TiuUL9CTtLEWQRMSvf\nzNmVIpGjUzBRMB0GA1UdDgQWBBTBxqtUnUPEMxtC5x2ToMEt8J+MnDAfBgNVHSME\nGDAWgBTBxqtUnUPEMxtC5x2ToMEt8J+MnDAPBgNVHRMBAf8EBTADAQH/MAUGAytl\ncANBAG2W+oASfiozyPJWKpftIbGbOQjWSRTbphU2QV05a9QI9SaiYaVbXbWQsn4a\nR1kzOa/PegIe1wZfDyoIRDVw/QI=\n-----END CERTIFICATE-----\n"}
services:
  - {name: shop, host: shop.test, tags: [a, all]}
  - {id: 00000000-0000-4000-8000-000000000002, host: unnamed.test, tags: [a, all]}
  - {id: 00000000-0000-4000-8000-000000000003, name: billing, host: billing.test, tags: [b, all]}
routes:
  - {name: z, service: shop, paths: [/z], tags: [a, all]}
  - {id: 00000000-0000-4000-8000-000000000004, name: fees, service: shop, paths: [/fees], tags: [b, all]}
  - {id: 00000000-0000-4000-8000-000000000005, service: shop, paths: [/unnamed], tags: [a]}
degraphql_routes:
  - {id: 00000000-0000-4000-8000-000000000006, service: shop, uri: /a, query: "{ a }"}
  - {id: 00000000-0000-4000-8000-000000000007, service: 00000000-0000-4000-8000-000000000002, uri: /b, query: "{ b }"}
graphql_ratelimiting_cost_decorations:
  - {id: 00000000-0000-4000-8000-000000000008, service: billing, type_path: Query.a}
  - {id: 00000000-0000-4000-8000-000000000009, type_path: Query.b}
key_sets:
  - {name: signing, tags: [a]}
keys:
  - {id: 00000000-0000-4000-8000-000000000010, name: a, kid: a, set: signing, jwk: '{"kid":"a","kty":"OKP","crv":"Ed25519","x":"DZLi5J9PuRQfPOp_x4TiuUL9CTtLEWQRMSvfzNmVIpE"}', tags: [a]}
  - {id: 00000000-0000-4000-8000-000000000011, name: b, kid: b, jwk: '{"kid":"b","kty":"OKP","crv":"Ed25519","x":"DZLi5J9PuRQfPOp_x4TiuUL9CTtLEWQRMSvfzNmVIpE"}', tags: [a]}
consumers:
  - {username: ann, created_at: 1, tags: [a, all]}
  - {username: Ann, created_at: 2, tags: [b, all]}
  - {id: 00000000-0000-4000-8000-000000000012, custom_id: "2", tags: [a, all]}
  - {id: 00000000-0000-4000-8000-000000000013, custom_id: "<é> \u0024{{ 1 }}", tags: [a]}
  - {id: 00000000-0000-4000-8000-000000000014, username: anonymous, tags: [a, all]}
  - {id: 00000000-0000-4000-8000-000000000015, username: 0123456789abcdef0123456789abcdef, tags: [b, all]}
consumer_groups:
  - {name: gold, tags: [a, all]}
  - {name: free, tags: [b, all]}
consumer_group_consumers:
  - {id: 00000000-0000-4000-8000-000000000016, consumer: ann, consumer_group: gold}
  - {id: 00000000-0000-4000-8000-000000000017, consumer: ann, consumer_group: free}
  - {id: 00000000-0000-4000-8000-000000000018, consumer: Ann, consumer_group: gold, tags: [a]}
  - {id: 00000000-0000-4000-8000-000000000019, consumer: Ann, consumer_group: free, tags: [a]}
  - {id: 00000000-0000-4000-8000-000000000020, consumer: 00000000-0000-4000-8000-000000000015, consumer_group: gold}
  - {id: 00000000-0000-4000-8000-000000000021, consumer: 00000000-0000-4000-8000-000000000012, consumer_group: free, tags: [a, b]}
keyauth_credentials:
  - {id: 00000000-0000-4000-8000-000000000022, consumer: ann, key: two, tags: [a]}
  - {consumer: ann, key: one, tags: [b]}
jwt_secrets:
  - {consumer: ann, key: ann, secret: s, tags: [b]}
mtls_auth_credentials:
  - {id: 00000000-0000-4000-8000-000000000023, consumer: ann, subject_name: a.test, ca_certificate: 00000000-0000-4000-8000-000000000001, tags: [b]}
  - {id: 00000000-0000-4000-8000-000000000024, consumer: ann, subject_name: b.test, tags: [a]}
plugins:
  - {name: key-auth, route: z, config: {hide_credentials: false, anonymous: 00000000-0000-4000-8000-000000000014}, tags: [a]}
  - {name: request-termination, consumer_group: gold, enabled: false, tags: [a]}
  - {name: request-termination, consumer_group: free, tags: [b]}
  - {name: request-termination, consumer: ann, service: billing, tags: [a]}
