package idp

import "crypto/sha512"

// JOSEKey returns a signing or verification key in the form that go-jose accepts. go-jose refuses an HMAC
// secret that is shorter than its hash, but providers issue such secrets. HMAC pads a key with zeros to the
// block size, which is at least 64 bytes (RFC 2104), so the same padding here changes no signature.
// An empty secret stays as it is, and is refused.
func JOSEKey(key any) any {
	secret, _ := key.([]byte)
	if len(secret) == 0 || len(secret) >= sha512.Size {
		return key
	}
	padded := make([]byte, sha512.Size)
	copy(padded, secret)
	return padded
}
