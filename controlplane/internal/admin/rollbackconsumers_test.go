package admin_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// writeAll sends requests of the form "METHOD PATH BODY", and returns the last revision.
func (s *server) writeAll(requests ...string) (revision uint64) {
	s.t.Helper()
	for _, request := range requests {
		parts := append(strings.SplitN(request, " ", 3), "")
		revision = s.write(parts[0], parts[1], parts[2])
	}
	return revision
}

// rollBack also checks that the write has the changes of its preview.
func (s *server) rollBack(revision uint64) rollbackPreview {
	s.t.Helper()
	p := s.previewRollback(revision, "")
	written := s.write("POST", fmt.Sprint("/history/", revision, "/restore"), fmt.Sprintf(`{"head":%d}`, p.Head))

	var done rollbackPreview
	if written != uint64(p.Head) {
		s.do("GET", fmt.Sprint("/history/", written), nil, "").wantStatus(200).decode(&done)
	}
	if got, want := done.ids(), p.ids(); !slices.Equal(got, want) {
		s.t.Errorf("the rollback changed %v, want those of its preview: %v", got, want)
	}
	return p
}

func (p rollbackPreview) ids() (ids []string) {
	for _, e := range p.Entities {
		ids = append(ids, e.Kind+" "+e.ID)
	}
	slices.Sort(ids)
	return ids
}

// mixed returns a batch that also changes a service.
func mixed(requests ...string) string {
	return "POST /batch " + batchBody(append(requests, fmt.Sprintf(`PATCH /services/s {"host":"bad%d"}`, rand.Uint32()))...)
}

func TestRollbackKeepsRevisionsOfConsumers(t *testing.T) {
	const id = "11111111-1111-4111-8111-111111111111"
	const stop = `POST /routes/new/plugins {"name":"request-termination","instance_name":"stop","consumer":{"username":"old"}}`
	for name, test := range map[string]struct {
		later         []string
		exists, lacks string
	}{
		"a revocation and a sign-up": {
			later:  []string{mixed(), "DELETE /key-auths/leaked", "PUT /consumers/new {}", `POST /consumers/new/key-auth {"key":"k"}`},
			exists: "/key-auths/k",
			lacks:  "/key-auths/leaked",
		},
		"a mixed revision is undone whole": {
			later:  []string{mixed("PUT /consumers/new {}", "DELETE /key-auths/leaked")},
			exists: "/key-auths/leaked",
			lacks:  "/consumers/new",
		},
		"a sign-up that a bad change deleted": {
			later:  []string{"PUT /consumers/new {}", `POST /consumers/new/key-auth {"key":"k"}`, mixed("DELETE /consumers/new")},
			exists: "/key-auths/k",
		},
		"a revoked key that a bad change created again": {
			later: []string{"DELETE /key-auths/leaked", mixed(`POST /consumers/old/key-auth {"key":"leaked"}`)},
			lacks: "/key-auths/leaked",
		},
		"a key for a consumer of a bad change": {
			later:  []string{mixed("PUT /consumers/new {}", `POST /consumers/new/key-auth {"key":"bad"}`), `POST /consumers/new/key-auth {"key":"k"}`},
			exists: "/consumers/new/key-auth/k",
			lacks:  "/key-auths/bad",
		},
		"a key whose consumer was deleted later": {
			later: []string{mixed("DELETE /key-auths/leaked"), "DELETE /consumers/old"},
			lacks: "/key-auths/leaked /consumers/old",
		},
		"a key whose consumer was deleted later, and then created by a bad change": {
			later: []string{
				`PUT /consumers/` + id + ` {"username":"new"}`, `POST /consumers/new/key-auth {"key":"k"}`, mixed("DELETE /key-auths/k"), "DELETE /consumers/new",
				mixed(`PUT /consumers/` + id + ` {"username":"new"}`), `POST /consumers/new/key-auth {"key":"later"}`,
			},
			exists: "/key-auths/later",
			lacks:  "/key-auths/k",
		},
		"a consumer's plugin on a new route": {
			later: []string{`PUT /routes/new {"paths":["/"]}`, stop},
			lacks: "/routes/new /plugins/stop",
		},
		"a sign-up in a new workspace": {
			later:  []string{`POST /workspaces {"name":"team"}`, `PUT /team/services/own {"host":"h"}`, "PUT /team/consumers/new {}"},
			exists: "/team/consumers/new",
			lacks:  "/team/services/own",
		},
		"a group that was renamed while no list denied it": {
			later:  []string{"DELETE /plugins/acl", `PATCH /consumer_groups/ban {"name":"blocked"}`},
			exists: "/plugins/acl /consumer_groups/ban",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, nil)
			good := s.writeAll(`PUT /services/s {"host":"good"}`, "PUT /consumers/old {}", `POST /consumers/old/key-auth {"key":"leaked"}`,
				"PUT /consumer_groups/ban {}", `PUT /plugins/acl {"name":"acl","config":{"deny":["ban"],"include_consumer_groups":true}}`)
			s.writeAll(test.later...)

			s.rollBack(good)
			s.do("GET", "/services/s", nil, "").wantBody(`"good"`)
			for path := range strings.FieldsSeq(test.exists) {
				s.do("GET", path, nil, "").wantStatus(200)
			}
			for path := range strings.FieldsSeq(test.lacks) {
				s.do("GET", path, nil, "").wantStatus(404)
			}

			if again := s.rollBack(good); again.Changes > 0 {
				t.Errorf("a second rollback changes %v, want nothing", again.ids())
			}
		})
	}
}

// Whatever else is written, a rollback succeeds, and each key is as its last sign-up or revocation left it.
func TestLawRollbackUndoesNoSignUpOrRevocation(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newServer(t, nil)
		good := s.writeAll(`PUT /services/s {"host":"good"}`)
		owners := map[int]int{} // of the keys that exist, by number
		want := map[int]int{}   // status by key

		for key := range 20 {
			owner := random.IntN(3)
			requests := []string{fmt.Sprintf("PUT /consumers/c%d {}", owner), fmt.Sprintf(`POST /consumers/c%d/key-auth {"key":"k%d"}`, owner, key)}
			changed := map[int]int{key: 200}
			owners[key] = owner
			if random.IntN(3) == 0 {
				requests = append(requests, fmt.Sprintf("DELETE /consumers/c%d", owner))
				for other, of := range owners {
					if of == owner {
						changed[other] = 404
						delete(owners, other)
					}
				}
			}

			want[key] = 404
			if changed[key] == 200 && random.IntN(2) == 0 {
				s.writeAll(mixed(requests...))
				continue
			}
			s.writeAll(requests...)
			maps.Copy(want, changed)
		}

		s.writeAll(mixed("DELETE /consumers/c0"))
		s.rollBack(good)
		for key, status := range want {
			if got := s.do("GET", fmt.Sprint("/key-auths/k", key), nil, "").status; got != status {
				t.Errorf("seed %d: key %d has the status %d, want %d", seed, key, got, status)
			}
		}
	}
}

func TestRollbackPastOnlyConsumersIsRefused(t *testing.T) {
	s := newServer(t, nil)
	good := s.writeAll("PUT /consumers/old {}")
	deleted := s.writeAll("DELETE /consumers/old")
	restore := fmt.Sprint("/history/", good, "/restore")

	p := s.previewRollback(good, "")
	if !strings.Contains(p.Refusal, "include_consumers") || !slices.Equal(p.Kept, []uint64{deleted}) {
		t.Errorf("preview = %+v, want a refusal that names the option, and revision %d kept", p, deleted)
	}
	s.do("POST", restore, nil, "").wantStatus(409).wantBody("include_consumers")
	s.do("POST", restore, asJSON, `{"include_consumers":true,"skip_consumers":true}`).wantStatus(400)
	s.write("POST", restore, `{"include_consumers":true}`)
	s.do("GET", "/consumers/old", nil, "").wantStatus(200)
}

func TestSignUpsAfterAPreviewStopOnlyARollbackThatTheyAlter(t *testing.T) {
	for request, want := range map[string]int{
		"PUT /consumers/other {}":         200,
		`POST /consumers/new/key-auth {}`: 409,
		`POST /routes/new/plugins {"name":"request-termination","consumer":{"username":"old"}}`: 409,
	} {
		s := newServer(t, nil)
		good := s.writeAll(`PUT /services/s {"host":"good"}`, "PUT /consumers/old {}")
		head := s.writeAll(mixed(`PUT /routes/new {"paths":["/"]}`, "PUT /consumers/new {}"))
		s.writeAll(request)
		s.do("POST", fmt.Sprint("/history/", good, "/restore"), asJSON, fmt.Sprintf(`{"head":%d}`, head)).wantStatus(want)
	}
}
