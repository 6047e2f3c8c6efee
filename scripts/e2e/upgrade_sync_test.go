package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

// syncSteps is the number of files for each seed.
const syncSteps = 100

// TestSyncLikeLastRelease sends the same generated files and writes to this build and to the last release.
// Their dumps, previews, refusals and stored entities must be the same. It runs SYNC_SEEDS seeds from SYNC_SEED,
// the even ones on PostgreSQL.
func TestSyncLikeLastRelease(t *testing.T) {
	release := releaseBinaries(t)

	first := numberFromEnv(t, "SYNC_SEED", 1)
	for i := range numberFromEnv(t, "SYNC_SEEDS", 2) {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			t.Parallel()
			p := newSyncPair(t, release, first+i)
			for range syncSteps {
				p.step()
			}
			p.checkCoverage()
			p.compareLargeFile()
			p.compareOnOneStore()
		})
	}
}

// syncPair is a control plane of a release and one of this build, which have had the same writes.
type syncPair struct {
	t            *testing.T
	g            *syncGenerator
	release, own *cluster
	// defaultIDs masks the random IDs of their default workspaces.
	defaultIDs *strings.Replacer
	// outcomes counts the files by what they did.
	outcomes map[string]int
}

func newSyncPair(t *testing.T, release string, seed uint64) *syncPair {
	settings := func() []string { return nil }
	if seed%2 == 0 {
		db := postgrestest.New(t)
		settings = func() []string { return []string{"--store_url", db.Database(t)} }
	}

	p := &syncPair{t: t, g: &syncGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}, outcomes: map[string]int{}}
	p.release = newClusterWithBinaries(t, release, 0, settings()...)
	p.own = newCluster(t, 0, settings()...)
	const path = "/workspaces/default"
	p.defaultIDs = strings.NewReplacer(p.release.get(path).text("id"), "default", p.own.get(path).text("id"), "default")
	p.must(201, "POST", "/workspaces", object{"id": p.g.id(), "name": "tenant"})
	return p
}

// syncNoise matches what differs between two runs of one build.
var syncNoise = regexp.MustCompile(strings.Join([]string{
	`(ated_at\\?"?: ?)[\d.e+]+`,
	`("fingerprint":")[0-9a-f]+`, // it hashes those times
	`\d{4}-\d\d-\d\dT[\d:]+Z`,
	`such as [0-9a-f-]{36}`,
	`"related":\{"kind":"routes"[^}]*\}|never gets them \(route [^)]*\)`, // any of a route's duplicates
}, "|"))

// These match what this build adds to the release's output.
var (
	// consumerLabel is the name in a message, which may now be a custom_id.
	consumerLabel = regexp.MustCompile(`(consumers\[\d+\]) \\"[^"]*\\"`)
	// dumpMark is also in a dump without IDs if that has a null.
	dumpMark = regexp.MustCompile(
		`_plugin_configs:\s+_sluice:\s+keep_existing_ids: true\n|"_plugin_configs": ?\{\s*"_sluice": ?\{\s*"keep_existing_ids": ?true\s*\}\s*\},\s*`,
	)
	// fieldNames are those of the entities in a changed field.
	fieldNames = regexp.MustCompile(`"names":\{[^}]*\},`)
	// errorOwner is the entity that an error is in, and errorList is new in POST /config.
	errorOwner = regexp.MustCompile(` \(in \w+ \\"[^"]*\\"\)`)
	errorList  = regexp.MustCompile(`"errors":\["(?:[^"\\]|\\.|",")*"\],`)
	// lockoutMember is in a preview that narrows access. These clusters have no callers, so only its guards and routes vary.
	lockoutMember = regexp.MustCompile(`"lockout":\{"refused":.*?"unavailable":null\},`)
	// cloneAdvice is the first fix for a replaced denial.
	cloneAdvice = regexp.MustCompile(`To run both, clone [\w-]+ in cloned_plugins, and give one config the clone's name\. `)
)

// syncTranscript returns what a client learns from a response.
func syncTranscript(r *response) string {
	warnings := r.header.Values("X-Sluice-Warning")
	return fmt.Sprintf("%d %s, revision %s, warnings %q\n%s", r.status, r.header.Get("Content-Type"), r.header.Get("X-Sluice-Revision"), warnings, r.body)
}

// syncRepeats is how often the release may repeat a refusal or a preview. Of several reasons, it names a random one.
const syncRepeats = 200

// compare ends the test unless two responses are the same.
func (p *syncPair) compare(want, got *response, body any) {
	p.t.Helper()
	if want.err != nil || got.err != nil {
		p.t.Fatalf("%s: the release: %v; this build: %v", want.request, want.err, got.err)
	}

	if syncTranscript(want) == syncTranscript(got) {
		return
	}

	masked := func(r *response) string {
		text := p.defaultIDs.Replace(syncTranscript(r))
		text = strings.ReplaceAll(text, "those groups in config.deny, with the same include_consumer_groups,", "those names in config.deny,")
		text = strings.ReplaceAll(text, "whose recorded callers, counters,", "whose counters,")
		if strings.Contains(r.request, "/config?") {
			text = errorList.ReplaceAllString(text, "")
		}
		text = lockoutMember.ReplaceAllString(text, "")
		text = cloneAdvice.ReplaceAllString(text, "")
		text = fieldNames.ReplaceAllString(text, "")
		text = consumerLabel.ReplaceAllString(errorOwner.ReplaceAllString(text, ""), "$1")
		return syncNoise.ReplaceAllString(text, "$1$2")
	}
	method, path, _ := strings.Cut(want.request, " ")
	wroteNothing := want.status >= 400 || strings.HasSuffix(path, "dry_run=1")
	for i := 0; i < syncRepeats && wroteNothing && masked(want) != masked(got); i++ {
		want = p.release.try(method, path, body)
	}
	if diff := diffOfText(masked(want), masked(got)); diff != "" {
		p.t.Fatalf("%s (-release +this build):\n%.6000s\nrequest body:\n%.20000s", want.request, diff, fmt.Sprint(body))
	}
}

// diffOfText returns a diff by lines, also of JSON on one line, or "" if the texts are equal apart from fieldNames.
func diffOfText(want, got string) string {
	got = fieldNames.ReplaceAllString(got, "")
	if want == got {
		return ""
	}
	lines := strings.NewReplacer(`,"`, ",\n\"", `\n`, "\\n\n")
	return "texts differ:\n" + cmp.Diff(lines.Replace(want), lines.Replace(got))
}

// send sends a request to both control planes, and compares their responses.
func (p *syncPair) send(method, path string, body any) (want, got *response) {
	p.t.Helper()
	want = p.release.try(method, path, body)
	got = p.own.try(method, path, body)
	p.compare(want, got, body)
	return want, got
}

// must is send for a request that must have a status. It returns the release's response.
func (p *syncPair) must(status int, method, path string, body any) *response {
	p.t.Helper()
	r, _ := p.send(method, path, body)
	if err := r.checkStatus(status); err != nil {
		p.t.Fatal(err)
	}
	return r
}

// step previews and applies one file, and compares what both stores then hold.
func (p *syncPair) step() {
	g := p.g
	g.team = g.oneOf("red", "blue")
	workspace := g.oneOf("", "", "/tenant")
	for range g.IntN(4) {
		p.write(workspace)
	}

	text := p.encode(p.nextFile(workspace))
	replace := g.oneOf("/config?", "/config?flatten_errors=1&")
	path := workspace + g.oneOf("/config/sync?", "/config/sync?", "/config/sync?", "/config?merge=1&", replace)
	wantPreview := p.release.try("POST", path+"dry_run=1", text)
	gotPreview := p.own.try("POST", path+"dry_run=1", text)
	p.compare(wantPreview, gotPreview, text)
	if g.oneIn(5) {
		p.write(workspace) // which may outdate the fingerprint
	}

	want := p.release.try("POST", withFingerprint(path, wantPreview), text)
	got := p.own.try("POST", withFingerprint(path, gotPreview), text)
	p.compare(want, got, text)
	p.outcomes[strconv.Itoa(want.status)]++
	if want.status >= 400 {
		return
	}

	for _, export := range []string{"/config", "/tenant/config"} {
		p.compare(p.release.get(export), p.own.get(export), path+"\n"+text)
	}

	for _, action := range []string{"created", "updated", "deleted"} {
		if wantPreview.number(action) > 0 {
			p.outcomes[action]++
		}
	}
}

func (p *syncPair) write(workspace string) {
	method, path, body := p.g.write()
	if method == "PATCH" && p.changesNothing(workspace+path, body) {
		return
	}

	p.send(method, workspace+path, body)
}

// changesNothing reports whether an entity already has the fields of a PATCH. Such a PATCH can change only updated_at, so whether it
// makes a revision depends on the second in which it arrives. That can differ between the two control planes.
func (p *syncPair) changesNothing(path string, body any) bool {
	stored := p.release.try("GET", path, nil).json()
	for field, value := range body.(object) {
		if fmt.Sprint(stored[field]) != fmt.Sprint(value) {
			return false
		}
	}
	return true
}

func withFingerprint(path string, preview *response) string {
	if fingerprint := preview.text("fingerprint"); fingerprint != "" && strings.Contains(path, "/config/sync") {
		return path + "fingerprint=" + fingerprint
	}
	return path
}

// nextFile returns a new file or an edited dump for a random scope.
func (p *syncPair) nextFile(workspace string) object {
	g := p.g
	tags := [][]string{nil, nil, {g.team}, {g.team}, {g.team}, {"shared", g.team}}[g.IntN(6)]
	skipConsumers := g.oneIn(5)
	if g.oneIn(10) {
		workspace = "" // a copy from another workspace
	}
	query := url.Values{"tags": tags, "skip_consumers": {strconv.FormatBool(skipConsumers)}, "no_ids": {strconv.FormatBool(g.oneIn(3))}}
	dump, _ := p.send("GET", workspace+"/config/sync?"+query.Encode(), nil)

	file := dump.json()
	edits := g.IntN(4)
	if dump.status != 200 || len(entityPlaces(file)) == 0 || g.oneIn(3) {
		file = g.file(tags, skipConsumers)
		edits /= 3
	}
	for range edits {
		g.edit(file)
	}
	return file
}

// encode returns a file as JSON or YAML. A few end in a syntax error.
func (p *syncPair) encode(file object) string {
	marshal := json.Marshal
	if p.g.oneIn(2) {
		marshal = yaml.Marshal
	}

	data, err := marshal(file)
	if err != nil {
		p.t.Fatal(err)
	}
	if p.g.oneIn(30) {
		data = append(data[:len(data)-1], "\n]"...)
	}
	return string(data)
}

// checkCoverage fails if the files were too uniform to show much.
func (p *syncPair) checkCoverage() {
	p.t.Log("files by outcome:", p.outcomes)
	for _, outcome := range []string{"created", "updated", "deleted", "400"} {
		if p.outcomes[outcome] == 0 {
			p.t.Errorf("no file had the outcome %s", outcome)
		}
	}
}

// compareLargeFile applies files of over a thousand entities.
func (p *syncPair) compareLargeFile() {
	p.must(201, "POST", "/workspaces", object{"id": p.g.id(), "name": "large"})
	groups := []any{map[string]any{"name": "gold"}}
	var consumers []any
	for i := range 300 {
		consumers = append(consumers, p.g.consumer(fmt.Sprint("c", i, "-"), groups))
	}

	for _, part := range [][]any{consumers[:250], consumers[150:]} {
		text, err := yaml.Marshal(object{"_format_version": "3.0", "consumer_groups": groups, "consumers": part})
		if err != nil {
			p.t.Fatal(err)
		}
		p.must(200, "POST", "/large/config/sync?dry_run=1", string(text))
		p.must(200, "POST", "/large/config/sync", string(text))
		p.must(200, "GET", "/large/config/sync", nil)
	}
}

// compareOnOneStore upgrades the release's control plane. Dumps and fingerprints must stay the same byte for byte,
// which two stores cannot show for times and generated secrets.
func (p *syncPair) compareOnOneStore() {
	c := p.release
	addRareKinds(p.t, c)
	read := func() map[string]string {
		texts := map[string]string{}
		for _, flags := range []string{
			"", "--json", "--no-ids", "--skip-consumers", "--select-tag rare", "--workspace tenant", "--workspace large",
		} {
			out, code := newCLI(p.t).from(c.control.dir).run(append([]string{"dump", "--admin-url", c.base}, strings.Fields(flags)...)...)
			if code != 0 {
				p.t.Fatalf("dump %s: exit code %d\n%s", flags, code, out)
			}
			texts["dump "+flags] = out
		}
		for _, path := range []string{"/config", "/config/sync", "/config/sync?tags=rare"} {
			texts[path] = syncTranscript(c.get(path))
		}
		texts["diff"] = syncTranscript(c.try("POST", "/config/sync?dry_run=1", texts["dump --no-ids"]))
		texts["deletion"] = syncTranscript(c.must("POST", "/config/sync?dry_run=1", `{"_format_version": "3.0", "services": []}`, 200))
		return texts
	}

	// The release rehashes imported SHA-1 passwords in the background, which changes its dumps.
	sha1Password := regexp.MustCompile(`"password": ?"[0-9a-f]{40}"`)
	eventually(p.t, waitTimeout, func() error {
		if found := sha1Password.Find(c.get("/config/sync").body); found != nil {
			return fmt.Errorf("the dump still has %s", found)
		}
		return nil
	}, c.control)

	want := read()
	c.control.stop()
	c.startControlFrom("")
	for name, got := range read() {
		if !dumpMark.MatchString(want[name]) {
			got = dumpMark.ReplaceAllString(got, "")
		}
		got = lockoutMember.ReplaceAllString(got, "")
		// This build writes a text of several lines as a block, and the release quotes it.
		if strings.HasPrefix(name, "dump") && strings.Contains(got, ": |") && sameYAML(want[name], got) {
			continue
		}
		if diff := diffOfText(want[name], got); diff != "" {
			p.t.Errorf("%s (-release +this build):\n%.6000s", name, diff)
		}
	}
}

// yamlKey matches a comment, or a key with its indentation. The second group is set if a block of text follows.
var yamlKey = regexp.MustCompile(`^( *(?:#.*|(?:- )?\w+:))( \|)?`)

// yamlLayout returns the comments and keys of a document, without the lines in its blocks of text.
func yamlLayout(text string) (layout []string) {
	blockIndent := ""
	for line := range strings.Lines(text) {
		if blockIndent != "" && (line == "\n" || strings.HasPrefix(line, blockIndent)) {
			continue
		}

		blockIndent = ""
		if m := yamlKey.FindStringSubmatch(line); m != nil {
			layout = append(layout, m[1])
			if m[2] != "" {
				blockIndent = strings.Repeat(" ", len(line)-len(strings.TrimLeft(line, " -"))+1)
			}
		}
	}
	return layout
}

// sameYAML reports whether two documents have the same values, comments, indentation and order of keys.
func sameYAML(a, b string) bool {
	first, errFirst := yaml.YAMLToJSON([]byte(a))
	second, errSecond := yaml.YAMLToJSON([]byte(b))
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second) &&
		slices.Equal(yamlLayout(a), yamlLayout(b))
}
