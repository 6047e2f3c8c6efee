package headers

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// Snapshot is a copy of a request's headers, and of those that logins have hidden. It keeps its memory across Reset.
type Snapshot struct{ shown, hidden pdk.Header }

// Take replaces the snapshot with the request's current headers.
func (s *Snapshot) Take(x *pdk.Exchange) {
	s.shown.CopyWithEdits(&x.Request.Header)
	s.hidden.CopyFrom(x.HiddenHeader())
}

// Restore undoes all changes to the request's headers since Take.
func (s *Snapshot) Restore(x *pdk.Exchange) {
	x.Request.Header.CopyWithEdits(&s.shown)
	x.HiddenHeader().CopyFrom(&s.hidden)
}

// Reset empties the snapshot.
func (s *Snapshot) Reset() {
	s.shown.Reset()
	s.hidden.Reset()
}

// consumerHeaders describe one caller, so they change together.
var consumerHeaders = []string{auth.HeaderID, auth.HeaderCustomID, auth.HeaderUsername, auth.HeaderCredential, auth.HeaderAnonymous}

// Merge is a three-way merge: it makes the changes that led from before to after to the request, which may have had others.
// Where both have changed a header, after wins. Cookies count one by one, because each login removes its own.
func Merge(x *pdk.Exchange, before, after *Snapshot) {
	h := &x.Request.Header
	changed := changedNames(&before.shown, &after.shown)
	cookies := mergeCookies(cookiesOf(h), cookiesOf(&before.shown), cookiesOf(&after.shown))

	h.DelFunc(func(f *pdk.Field) bool { return changed[strings.ToLower(f.Name)] })
	for _, name := range newEdits(&before.shown, &after.shown) {
		h.Del(name) // it must still count as edited
	}
	for _, f := range after.shown.Fields() {
		if changed[strings.ToLower(f.Name)] {
			h.AddExact(f.Name, f.Value)
		}
	}

	if changed["cookie"] {
		h.DelExact("Cookie")
		if len(cookies) > 0 {
			h.AddExact("Cookie", strings.Join(cookies, "; "))
		}
	}

	isHidden := setOf(x.HiddenHeader().Fields())
	for _, f := range after.hidden.Fields() {
		if !isHidden[f] {
			x.HiddenHeader().Add(f.Name, f.Value)
		}
	}
}

// changedNames returns the names, in lower case, that differ between two versions of the headers or were set again.
func changedNames(before, after *pdk.Header) map[string]bool {
	changed := map[string]bool{}
	for _, name := range newEdits(before, after) {
		changed[strings.ToLower(name)] = true
	}

	counts := map[pdk.Field]int{}
	for _, f := range before.Fields() {
		counts[f]--
	}
	for _, f := range after.Fields() {
		counts[f]++
	}
	for f, n := range counts {
		if n != 0 {
			changed[strings.ToLower(f.Name)] = true
		}
	}

	isConsumerHeader := func(name string) bool { return auth.MatchesHeader(name, consumerHeaders...) }
	if slices.ContainsFunc(slices.Collect(maps.Keys(changed)), isConsumerHeader) {
		for _, name := range consumerHeaders {
			changed[strings.ToLower(name)] = true
		}
	}
	return changed
}

func newEdits(before, after *pdk.Header) []string {
	names := after.EditedNames()
	return names[min(len(before.EditedNames()), len(names)):]
}

func mergeCookies(current, before, after []string) (merged []string) {
	isCurrent := setOf(current)
	isInBefore := setOf(before)
	isInAfter := setOf(after)
	for _, cookie := range current {
		if isInAfter[cookie] || !isInBefore[cookie] {
			merged = append(merged, cookie)
		}
	}
	for _, cookie := range after {
		if !isCurrent[cookie] && !isInBefore[cookie] {
			merged = append(merged, cookie)
		}
	}
	return merged
}

func cookiesOf(h *pdk.Header) (cookies []string) {
	for _, line := range h.Values(nil, "Cookie") {
		for cookie := range strings.SplitSeq(line, ";") {
			if cookie = strings.TrimSpace(cookie); cookie != "" {
				cookies = append(cookies, cookie)
			}
		}
	}
	return cookies
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, element := range list {
		set[element] = true
	}
	return set
}
