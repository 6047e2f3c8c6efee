package schema

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/schema/internal/regex"
	"github.com/sluice-gateway/sluice/shared/schema/internal/syntax"
)

// checkUTF8 reports the position of the first invalid UTF-8 sequence.
func checkUTF8(s string) error {
	for i, r := range s {
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)) {
			return fmt.Errorf("invalid utf-8 character sequence detected at position %d", i+1)
		}
	}
	return nil
}

func checkTag(s string) error {
	if err := checkUTF8(s); err != nil {
		return err
	}
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < utf8.RuneSelf && (c < ' ' || c > '~' || c == ',' || c == '/') {
			return fmt.Errorf("invalid tag '%s': expected printable ascii (except `,` and `/`) or valid utf-8 sequences", s)
		}
	}
	return nil
}

func checkName(s string) error {
	if err := checkUTF8(s); err != nil {
		return err
	}
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < utf8.RuneSelf && !syntax.IsAlnum(c) && c != '.' && c != '-' && c != '_' && c != '~' {
			return fmt.Errorf("invalid value '%s': the only accepted ascii characters are alphanumerics or ., -, _, and ~", s)
		}
	}
	return nil
}

// checkPath allows the unreserved and reserved characters of RFC 3986, and complete percent escapes.
func checkPath(s string) error {
	for i := 0; i < len(s); i++ {
		if c := s[i]; !syntax.IsAlnum(c) && !strings.ContainsRune("-._~:/@!$&'()*+,;=%", rune(c)) {
			return fmt.Errorf("invalid path: '%s' (characters outside of the reserved list of RFC 3986 found)", s)
		}
	}
	return checkEscapes(s)
}

func checkEscapes(s string) error {
	for i := 0; i < len(s); i++ {
		if s[i] != '%' {
			continue
		}
		if i+2 >= len(s) || !syntax.IsHex(s[i+1]) || !syntax.IsHex(s[i+2]) {
			return fmt.Errorf("invalid url-encoded value: '%s'", s[i:min(i+3, len(s))])
		}
		i += 2
	}
	return nil
}

func checkRouterPath(s string) error {
	if !strings.HasPrefix(s, "~") {
		return checkFixedPath(strings.TrimPrefix(s, "="))
	}
	if err := regex.CheckSyntax(s[1:]); err != nil {
		return fmt.Errorf("invalid regex: '%s' (PCRE returned: %w)", s[1:], err)
	}
	return nil
}

func checkURL(s string) error {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return errors.New("could not parse url")
	case u.Host == "":
		return errors.New("missing host in url")
	case u.Scheme == "":
		return errors.New("missing scheme in url")
	}
	return nil
}

// SplitEntry splits an entry such as "name:value". As in Kong, consecutive colons count as one
// separator.
func SplitEntry(entry string) (name, value string) {
	name, value, _ = strings.Cut(entry, ":")
	return name, strings.TrimLeft(value, ":")
}

// HeaderEntry returns a check that the name of a "name:value" entry is a valid header name. If both is
// true, the value must be one too.
func HeaderEntry(both bool) func(v any) error {
	return syntax.StringCheck(func(s string) error {
		name, value := SplitEntry(s)
		if name == "" || syntax.CheckHeaderName(name) != nil {
			return fmt.Errorf("'%s' is not a valid header", name)
		}
		if both && (value == "" || syntax.CheckHeaderName(value) != nil) {
			return fmt.Errorf("'%s' is not a valid header", value)
		}
		return nil
	})
}

func checkCookieName(s string) error {
	if !syntax.AllBytes(s, func(c byte) bool { return syntax.IsAlnum(c) || strings.IndexByte("!#$%&'*+-.^_`|~", c) >= 0 }) {
		return errors.New( //nolint:staticcheck // Kong's exact message
			"contains one or more invalid characters. ASCII control characters (0-31;127), space, tab and the characters " +
				`()<>@,;:\"/?={}[] are not allowed.`,
		)
	}
	return nil
}
