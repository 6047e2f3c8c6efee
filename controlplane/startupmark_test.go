package controlplane

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

func consumersDocument(info string, names ...string) string {
	var consumers []string
	for _, name := range names {
		consumers = append(consumers, fmt.Sprintf(`{"username":%q}`, name))
	}
	return fmt.Sprintf(`{"_format_version":"3.0","_info":{%s},"consumers":[%s]}`, info, strings.Join(consumers, ","))
}

func fileFlag(document string) string { return "--declarative_config_string=" + document }

// wantConsumers compares the usernames in the default workspace.
func (p *testPlane) wantConsumers(want ...string) {
	p.t.Helper()
	var list struct{ Data []struct{ Username string } }
	if err := json.Unmarshal([]byte(p.call("GET /consumers ", false, 200)), &list); err != nil {
		p.t.Fatal(err)
	}
	var got []string
	for _, consumer := range list.Data {
		got = append(got, consumer.Username)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		p.t.Errorf("the consumers are %q, want %q", got, want)
	}
}

// checkAndStart returns the error of a start, and fails the test unless a check has the same one.
func checkAndStart(t *testing.T, prefix string, args ...string) error {
	t.Helper()
	args = slices.Concat(args, []string{"--prefix=" + prefix, "--cluster_listen=off", "--admin_listen=off", "--admin_gui_listen=off", "--status_listen=off"})
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: args})
	if err != nil {
		t.Fatal(err)
	}

	checkErr := Check(t.Context(), Options{Settings: s})
	c, err := New(t.Context(), Options{Settings: s})
	if err == nil {
		err = c.Close()
	}
	if fmt.Sprint(checkErr) != fmt.Sprint(err) {
		t.Errorf("Check() = %v, but New() = %v", checkErr, err)
	}
	return err
}

func wantRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	for _, part := range []string{reason, "database = off", "database = postgres"} {
		if !strings.Contains(fmt.Sprint(err), part) {
			t.Errorf("the start returned %v, want an error with %q", err, part)
		}
	}
}

// startupModel is what the manual says of a store that is used with and without a startup file.
type startupModel struct {
	t      *testing.T
	random *rand.Rand
	prefix string
	args   []string

	consumers []string
	// replaced is set if the last write was a whole document, and marked if the last start had a file.
	marked, replaced bool
	names            int
	outcomes         map[string]int
}

func (m *startupModel) newName() string {
	m.names++
	return fmt.Sprint("c", m.names)
}

// write starts without a file, and makes one of an operator's changes, or none.
func (m *startupModel) write() {
	p := openTestPlane(m.t, m.prefix, m.args...)
	defer p.stop()
	p.wantConsumers(m.consumers...)
	m.marked = false

	name := m.newName()
	switch m.random.IntN(6) {
	case 0:
		p.call(`POST /consumers {"username":"`+name+`"}`, false, 201)
		m.consumers = append(m.consumers, name)
		m.replaced = false
	case 1, 2:
		m.consumers = append(m.consumers, name)
		p.call("POST /config/sync "+consumersDocument("", m.consumers...), false, 200)
		m.replaced = true
	case 3:
		p.call(`POST /config/sync {"_format_version":"3.0","_info":{"skip_consumers":true},"upstreams":[{"name":"`+name+`"}]}`, false, 200)
		p.call(`POST /config/sync {"_format_version":"3.0","_info":{"skip_consumers":true}}`, false, 200)
		m.replaced = false
	case 4: // another workspace says nothing of this one
		p.call(`POST /config {"_format_version":"3.0","_workspace":"`+name+`","consumers":[{"username":"u"}]}`, false, 201)
	}
}

// load starts with a file that may add or lack a consumer.
func (m *startupModel) load() {
	next := slices.Clone(m.consumers)
	deletes := len(next) > 0 && m.random.IntN(3) > 0
	if deletes {
		next = next[1:]
	}
	if m.random.IntN(2) == 0 {
		next = append(next, m.newName())
	}

	args := append(slices.Clone(m.args), fileFlag(consumersDocument("", next...)))
	isExplicit := m.random.IntN(6) == 0
	if isExplicit {
		args = append(args, "--database=off")
	}

	err := checkAndStart(m.t, m.prefix, args...)
	isAskedFor := isExplicit || m.replaced
	if deletes && !isAskedFor {
		m.outcomes["refused"]++
		wantRefusal(m.t, err, "(consumers: 1)")
		return
	}
	if err != nil {
		m.t.Fatalf("%+v: the start with %q failed: %v", m, next, err)
	}

	if deletes && !isExplicit {
		m.outcomes[fmt.Sprint("deleted, marked ", m.marked)]++
	}
	m.replaced = true
	m.consumers = next
	m.marked = true
}

func runStartupModel(t *testing.T, steps int, args ...string) {
	m := &startupModel{t: t, random: rand.New(rand.NewPCG(1, 2)), prefix: t.TempDir(), args: args, outcomes: map[string]int{}}
	for range steps {
		if m.random.IntN(2) == 0 {
			m.write()
		}
		m.load()
	}
	m.write()
	if len(m.outcomes) < 3 {
		t.Errorf("the outcomes were %v, want a refusal and both kinds of deletion", m.outcomes)
	}
}

// A file that only implies database = off deletes nothing that an operator has written in another way.
func TestImpliedModeDeletesOnlyWhatDocumentsWrote(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	t.Run("bbolt", func(t *testing.T) { runStartupModel(t, 40) })
	t.Run("PostgreSQL", func(t *testing.T) { runStartupModel(t, 25, "--store_url="+postgrestest.New(t).URL()) })
}

func TestStartupFileOnAStoreWithOtherWrites(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	write := func(name string) {
		p := openTestPlane(t, prefix)
		defer p.stop()
		p.call(`POST /consumers {"username":"`+name+`"}`, false, 201)
	}
	write("ann")
	wantRefusal(t, checkAndStart(t, prefix, fileFlag(consumersDocument(""))), "(consumers: 1)")

	// This load changes nothing, so only the mark admits the next one.
	openTestPlane(t, prefix, fileFlag(consumersDocument("", "ann"))).stop()
	p := openTestPlane(t, prefix, fileFlag(consumersDocument("")))
	p.wantConsumers()
	p.call(`POST /consumers {"username":"eve"}`, false, 405)
	p.stop()

	write("bob")
	wantRefusal(t, checkAndStart(t, prefix, fileFlag(consumersDocument(""))), "(consumers: 1)")
	openTestPlane(t, prefix).wantConsumers("bob")
}

const postedConsumer = `POST /config {"_format_version":"3.0","_info":{"select_tags":["a"]},"consumers":[{"username":"posted"}]}`

func TestStartupFileUndoesPostedDocuments(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	file := fileFlag(consumersDocument("", "ann"))
	p := openTestPlane(t, prefix, file)
	p.call(postedConsumer, false, 201)
	p.stop()
	openTestPlane(t, prefix, file).wantConsumers("ann")
}

func TestMarkCoversNoWriteOfAnotherControlPlane(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	store := "--store_url=" + postgrestest.New(t).URL()
	file := fileFlag(consumersDocument("", "ann"))
	writable := openTestPlane(t, t.TempDir(), store)
	p := openTestPlane(t, t.TempDir(), store, file)

	writable.call(`POST /consumers {"username":"bob"}`, false, 201)
	p.call(postedConsumer, false, 201)
	wantRefusal(t, checkAndStart(t, t.TempDir(), store, file), "(consumers: 2)")
}

func TestMarkCoversNoWriteThatTheHistoryHasLost(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	const short = "--history_revisions=100"
	file := fileFlag(consumersDocument("", "ann"))
	openTestPlane(t, prefix, short, file).stop()

	p := openTestPlane(t, prefix, short)
	p.call(`POST /workspaces {"name":"team"}`, false, 201)
	p.call(`POST /consumers {"username":"bob"}`, false, 201)
	for i := range 400 {
		p.call(fmt.Sprintf(`POST /team/consumers {"username":"c%d"}`, i), false, 201)
	}
	p.call("GET /history/3 ", false, 410)
	p.stop()
	wantRefusal(t, checkAndStart(t, prefix, short, file), "(consumers: 1)")
}

func TestMarkCoversOneWorkspace(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	p := openTestPlane(t, prefix)
	p.call(`POST /consumers {"username":"ann"}`, false, 201)
	p.stop()

	file := filepath.Join(t.TempDir(), "gateway.json")
	save := func(document string) {
		if err := os.WriteFile(file, []byte(document), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(`{"_format_version":"3.0","_workspace":"team","consumers":[{"username":"bob"}]}`)
	p = openTestPlane(t, prefix, "--declarative_config="+file)
	save(consumersDocument(""))
	wantRefusal(t, p.Reload(t.Context()), "(consumers: 1)")
	p.stop()

	wantRefusal(t, checkAndStart(t, prefix, fileFlag(consumersDocument(""))), "(consumers: 1)")
}

func TestImpliedModeNeverIgnoresSkipConsumers(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	openTestPlane(t, prefix, fileFlag(consumersDocument("", "ann"))).stop()

	skipping := fileFlag(consumersDocument(`"skip_consumers":true`))
	wantRefusal(t, checkAndStart(t, prefix, skipping), "skip_consumers")
	p := openTestPlane(t, prefix, skipping, "--database=postgres")
	p.wantConsumers("ann")
	p.stop()

	openTestPlane(t, prefix, skipping, "--database=off").wantConsumers()
}
