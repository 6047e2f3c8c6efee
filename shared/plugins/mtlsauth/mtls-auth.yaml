description: |
  [Authenticates consumers by client certificate](../how-to/mtls-auth.md), with OCSP and CRL checks.
example: {ca_certificates: [6f1d2c3e-8a4b-4c5d-9e6f-7a8b9c0d1e2f]}
failure: A missing, untrusted or revoked certificate gets 401. `revocation_check_mode` decides what happens when OCSP and CRLs are unavailable.
reach_reviewed: true
form: {ca_certificates: [$CA]}
cases:
  - config: {ca_certificates: [$CA], anonymous: $CONSUMER}
benchmark: {skip: wrk has no client certificates.}
logins:
  - config: {ca_certificates: [$CA]}
    request: {certificate: true}
  - variant: without consumers
    config: {ca_certificates: [$CA], skip_consumer_lookup: true}
    request: {certificate: true}
