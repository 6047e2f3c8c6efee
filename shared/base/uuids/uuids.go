// Package uuids adds what the standard package uuid lacks: IDs that are derived from names, and a check for the one spelling that an ID may have.
package uuids

import (
	"crypto/sha1" //nolint:gosec // required by RFC 9562
	"crypto/sha256"
	"hash"
	"uuid"
)

const (
	sha1Version   = 5
	sha256Version = 8
)

// NamespaceOID is the namespace that RFC 9562 defines for object identifiers.
var NamespaceOID = uuid.MustParse("6ba7b812-9dad-11d1-80b4-00c04fd430c8")

// IsValid reports whether s is a UUID in its 36-character form, in either case. uuid.Parse also accepts braces, a URN and bare digits.
func IsValid(s string) bool {
	if len(s) != 36 {
		return false
	}
	_, err := uuid.Parse(s)
	return err == nil
}

// V5 returns the version 5 UUID of a name in a namespace.
func V5(namespace uuid.UUID, name []byte) uuid.UUID {
	return derive(sha1.New(), sha1Version, namespace, name) //nolint:gosec // required by RFC 9562
}

// IsV5 reports whether id has version 5.
func IsV5(id uuid.UUID) bool { return id[6]>>4 == sha1Version }

// V8 is like V5 with SHA-256, for a name that is secret. See RFC 9562, appendix B.2.
func V8(namespace uuid.UUID, name []byte) uuid.UUID {
	return derive(sha256.New(), sha256Version, namespace, name)
}

func derive(h hash.Hash, version byte, namespace uuid.UUID, name []byte) uuid.UUID {
	h.Write(namespace[:])
	h.Write(name)

	id := uuid.UUID(h.Sum(nil))
	id[6] = id[6]&0x0f | version<<4
	id[8] = id[8]&0x3f | 0x80 // the variant
	return id
}
