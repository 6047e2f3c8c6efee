package kit

import (
	"crypto/hmac"
	"crypto/md5"  //nolint:gosec // part of the ngx API
	"crypto/sha1" //nolint:gosec // part of the ngx API
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"hash/crc32"
	"strings"
	"uuid"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
)

// textArg returns argument n as OpenResty's encoders read it: nil and false are empty, and other values
// are converted. It charges the run for processing the text.
func textArg(l *glua.LState, n int) (s string) {
	if l.ToBool(n) {
		s = lua.ToString(l, l.Get(n))
	}
	lua.RunOf(l).Work(l, len(s)/16)
	return s
}

// stringFunction wraps a Go function of one string as a Lua function, which returns nil if fn returns
// false.
func stringFunction(fn func(s string) (string, bool)) glua.LGFunction {
	return func(l *glua.LState) int {
		s := textArg(l, 1)
		lua.RunOf(l).Alloc(l, 3*len(s)+64)
		out, ok := fn(s)
		if !ok {
			l.Push(glua.LNil)
		} else {
			l.Push(glua.LString(out))
		}
		return 1
	}
}

func digestFunction(newHash func() hash.Hash, asHex bool) glua.LGFunction {
	return stringFunction(func(s string) (string, bool) {
		h := newHash()
		h.Write([]byte(s))
		if asHex {
			return hex.EncodeToString(h.Sum(nil)), true
		}
		return string(h.Sum(nil)), true
	})
}

// encodingFunctions returns the encoding and hash functions of ngx, which need no request.
func encodingFunctions() map[string]glua.LGFunction {
	return map[string]glua.LGFunction{
		"encode_base64": func(l *glua.LState) int {
			enc := base64.StdEncoding
			if l.ToBool(2) && l.CheckBool(2) {
				enc = base64.RawStdEncoding
			}
			return stringFunction(func(s string) (string, bool) { return enc.EncodeToString([]byte(s)), true })(l)
		},
		"decode_base64": func(l *glua.LState) int {
			if l.Get(1).Type() != glua.LTString {
				l.RaiseError("string argument only")
			}
			return stringFunction(func(s string) (string, bool) { return decodeBase64(base64.RawStdEncoding, s) })(l)
		},
		"md5":      digestFunction(md5.New, true),
		"md5_bin":  digestFunction(md5.New, false),
		"sha1_bin": digestFunction(sha1.New, false),
		"hmac_sha1": func(l *glua.LState) int {
			key := l.CheckString(1)
			text := l.CheckString(2)
			lua.RunOf(l).Work(l, (len(key)+len(text))/16)
			h := hmac.New(sha1.New, []byte(key))
			h.Write([]byte(text))
			return lua.Return(l, glua.LString(h.Sum(nil)))
		},
		"crc32_short": checksum, "crc32_long": checksum, "escape_uri": escapeURI,
		"unescape_uri": stringFunction(func(s string) (string, bool) { return string(pdk.AppendUnescaped(nil, s)), true }),
		"quote_sql_str": func(l *glua.LState) int {
			l.CheckString(1)
			return stringFunction(func(s string) (string, bool) { return "'" + sqlEscapes.Replace(s) + "'", true })(l)
		},
	}
}

var sqlEscapes = strings.NewReplacer("\x00", `\0`, "\b", `\b`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\x1a", `\Z`, `\`, `\\`, `'`, `\'`, `"`, `\"`)

func checksum(l *glua.LState) int {
	return lua.Return(l, glua.LNumber(crc32.ChecksumIEEE([]byte(textArg(l, 1)))))
}

// escapeURI implements ngx.escape_uri(text, type). Type 0 escapes a whole URI, and 2 a component.
func escapeURI(l *glua.LState) int {
	switch kind := l.Get(2); kind {
	case glua.LNil, glua.LNumber(2):
		return stringFunction(func(s string) (string, bool) { return string(pdk.AppendEscaped(nil, s)), true })(l)
	case glua.LNumber(0):
		return stringFunction(func(s string) (string, bool) {
			var b []byte
			for _, c := range []byte(s) {
				if c <= ' ' || c >= 0x7f || c == '#' || c == '%' || c == '?' {
					b = pdk.AppendEscaped(b, string([]byte{c}))
				} else {
					b = append(b, c)
				}
			}
			return string(b), true
		})(l)
	default:
		l.RaiseError(`"type" %s out of range: expected 0 or 2`, kind)
		return 0
	}
}

// decodeBase64 decodes as nginx does: the text ends at the first "=", and may not have line breaks.
func decodeBase64(enc *base64.Encoding, s string) (string, bool) {
	s, _, _ = strings.Cut(s, "=")
	b, err := enc.DecodeString(s)
	return string(b), err == nil && !strings.ContainsAny(s, "\r\n")
}

// base64URLFunction wraps a function of ngx.base64, which returns its errors.
func base64URLFunction(fn func(s string) (string, bool)) glua.LGFunction {
	return func(l *glua.LState) int {
		if l.Get(1).Type() != glua.LTString {
			return lua.Return(l, glua.LNil, glua.LString("must provide a string"))
		}
		stringFunction(fn)(l)
		if l.Get(-1) == glua.LNil {
			return 1 + lua.Return(l, glua.LString("invalid input"))
		}
		return 1
	}
}

// goModules returns the loaders of the OpenResty and Kong modules that this package implements in Go.
func goModules() map[string]glua.LGFunction {
	library := func(functions map[string]glua.LGFunction) glua.LGFunction {
		return func(l *glua.LState) int {
			l.Push(l.SetFuncs(l.NewTable(), functions))
			return 1
		}
	}

	hasher := func(newHash func() hash.Hash) glua.LGFunction {
		return func(l *glua.LState) int {
			t := l.NewTable()
			t.RawSetString("new", l.NewFunction(func(l *glua.LState) int { return newDigest(l, newHash()) }))
			l.Push(t)
			return 1
		}
	}

	return map[string]glua.LGFunction{
		"ngx.base64": library(map[string]glua.LGFunction{
			"encode_base64url": base64URLFunction(func(s string) (string, bool) { return base64.RawURLEncoding.EncodeToString([]byte(s)), true }),
			"decode_base64url": base64URLFunction(func(s string) (string, bool) { return decodeBase64(base64.RawURLEncoding, s) }),
		}),
		"resty.md5":    hasher(md5.New),
		"resty.sha1":   hasher(sha1.New),
		"resty.sha224": hasher(sha256.New224),
		"resty.sha256": hasher(sha256.New),
		"resty.sha384": hasher(sha512.New384),
		"resty.sha512": hasher(sha512.New),
		"resty.string": library(map[string]glua.LGFunction{
			"to_hex": stringFunction(func(s string) (string, bool) { return hex.EncodeToString([]byte(s)), true }),
		}),
		"kong.plugins.jwt.jwt_parser": openJWTParser,
		"kong.tools.uuid":             library(map[string]glua.LGFunction{"uuid": newUUID, "is_valid_uuid": isUUID}),
		"resty.jit-uuid": func(l *glua.LState) int {
			seed := func(*glua.LState) int { return 0 } // crypto/rand needs no seed
			t := l.SetFuncs(l.NewTable(), map[string]glua.LGFunction{"generate_v4": newUUID, "is_valid": isUUID, "seed": seed})
			ensureMetatable(l, t).RawSetString("__call", t.RawGetString("generate_v4"))
			return lua.Return(l, t)
		},
	}
}

func newUUID(l *glua.LState) int { return lua.Return(l, glua.LString(uuid.New().String())) }

func isUUID(l *glua.LState) int {
	return lua.Return(l, glua.LBool(uuids.IsValid(l.ToString(1))))
}

// newDigest pushes the digest object that resty.sha256 and similar modules return.
func newDigest(l *glua.LState, h hash.Hash) int {
	t := l.NewTable()
	lua.RunOf(l).Alloc(l, 1024)
	t.RawSetString("update", l.NewFunction(func(l *glua.LState) int {
		s := l.CheckString(2)
		lua.RunOf(l).Work(l, len(s)/16)
		h.Write([]byte(s))
		l.Push(glua.LTrue)
		return 1
	}))
	t.RawSetString("final", l.NewFunction(func(l *glua.LState) int { l.Push(glua.LString(h.Sum(nil))); return 1 }))
	t.RawSetString("reset", l.NewFunction(func(l *glua.LState) int { h.Reset(); l.Push(glua.LTrue); return 1 }))
	l.Push(t)
	return 1
}
