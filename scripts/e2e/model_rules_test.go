package e2e

import (
	"errors"
	"slices"
	"testing"
)

// Each history is allowed up to its last event, which breaks the given rule, or none.
func TestModelJudgesHistories(t *testing.T) {
	t.Parallel()
	withKey := stateWritten{modelState{consumers: map[string]modelConsumer{"c": {key: "k"}}}}
	withoutKey := stateWritten{}
	key, kept := modelRequest{path: "/keys?apikey=k"}, modelRequest{path: "/keys?apikey=kept"}
	revoked := []any{withKey, withoutKey, denialsApplied{"a", []modelRequest{key}}}
	keyPasses := accessTried{"a", key, 200, len(revoked)}
	keyFails := accessAwaited{"a", key, 401}

	fleet := quotaFleet{counted: 4, ever: 4}
	admitted := func(node string, count int) []any {
		return slices.Repeat([]any{quotaTried{"c", node, 200, false, fleet}}, count)
	}
	inFault := slices.Concat(admitted("a", 80), []any{quotaFaultBegan{"c"}}) // each share of the rest is 30
	refused, refusedForGood := quotaTried{"c", "a", 429, false, fleet}, quotaTried{"c", "a", 429, true, fleet}

	for name, test := range map[string]struct {
		history []any // events and slices of events
		want    modelRule
	}{
		"a write is served":           {[]any{withKey, accessAwaited{"a", key, 200}}, ""},
		"a write is lost":             {[]any{withKey, keyFails}, ruleLostWrite},
		"a key returns":               {[]any{revoked, keyPasses}, ruleRevokedAccess},
		"a key returns after a write": {[]any{revoked, withoutKey, keyPasses}, ruleRevokedAccess},
		"a key returns by a restore":  {[]any{revoked, withKey, keyPasses}, ""},
		"a key passes on a late node": {[]any{revoked, accessTried{"b", key, 200, 3}}, ""},
		"a key was in flight":         {[]any{revoked, accessTried{"a", key, 200, 2}}, ""},

		"a ready node is behind": {[]any{withKey, withoutKey, readyProbed{"a", map[modelRequest]bool{kept: true, key: true}}}, ""},
		"a ready node is empty":  {[]any{withKey, withoutKey, readyProbed{"a", map[modelRequest]bool{kept: false, key: false}}}, ruleUnwritten},

		"a quota reaches its bound":      {[]any{inFault, admitted("a", 320)}, ""},
		"a quota exceeds its bound":      {[]any{inFault, admitted("a", 321)}, ruleOverAdmission},
		"a node refuses within a share":  {[]any{inFault, admitted("a", 14), refused}, ruleFalseRefusal},
		"a node refuses near its share":  {[]any{inFault, admitted("a", 15), refused}, ""},
		"other nodes have used the rest": {[]any{inFault, admitted("b", 120), refused}, ""},
		"a node refuses after the fault": {[]any{inFault, admitted("a", 30), refusedForGood}, ruleFalseRefusal},

		"a purged response is served":   {[]any{purgeAcknowledged{2}, cacheRead{"a", 2}}, ruleLostPurge},
		"a newer response is served":    {[]any{purgeAcknowledged{2}, cacheRead{"a", 3}}, ""},
		"a node does not take a write":  {[]any{writeAwaited{"a", errors.New("status 404")}}, ruleNoRecovery},
		"the list names the cause":      {[]any{problemsAwaited{causeLink, "a", false, []string{"held_back", "node_lagging"}}}, ""},
		"the list names something else": {[]any{problemsAwaited{causeNodeDisk, "a", false, []string{"held_back"}}}, ruleUnnamedCause},
		"the list keeps an ended fault": {[]any{problemsAwaited{causeStore, "", true, []string{"store_unwritable"}}}, ruleStaleProblem},

		"the list names returned access":  {[]any{lostAccessAwaited{"alice", "a key of alice"}}, ""},
		"the list omits it":               {[]any{lostAccessAwaited{"alice", "a key of bob"}}, ruleUnnamedAccess},
		"a node drops a route":            {[]any{protectedRouteTried{"a", 401}, protectedRouteTried{"a", 404}}, ruleDroppedRoute},
		"a node drops a plugin":           {[]any{protectedRouteTried{"a", 200}}, ruleDroppedRoute},
		"a new node becomes ready":        {[]any{newNodeProbed{"a", 503}, newNodeProbed{"a", 200}}, ruleReadyOnLost},
		"a lost store names the acts":     {[]any{lostStoreWritten{"PUT", 503, "run restore or nodes release"}}, ""},
		"a lost store names none":         {[]any{lostStoreWritten{"PUT", 503, "unavailable"}}, ruleLostStoreWrite},
		"a lost store takes a write":      {[]any{lostStoreWritten{"PUT", 200, "run restore or nodes release"}}, ruleLostStoreWrite},
		"an unfit control plane is ready": {[]any{fitnessAwaited{true, 200}, fitnessAwaited{false, 200}}, ruleWrongReadiness},
		"a fit one stays unready":         {[]any{fitnessAwaited{false, 503}, fitnessAwaited{true, 503}}, ruleWrongReadiness},
		"a node does not fail over":       {[]any{failoverAwaited{"a", key, 401}, failoverAwaited{"b", key, 200}}, ruleNoFailover},
	} {
		var events []any
		for _, part := range test.history {
			if several, ok := part.([]any); ok {
				events = append(events, several...)
			} else {
				events = append(events, part)
			}
		}

		judge := newModelJudge()
		for i, event := range events {
			var got, want modelRule
			if v := judge.add(event); v != nil {
				got = v.rule
			}
			if i == len(events)-1 {
				want = test.want
			}
			if got != want {
				t.Errorf("%s: event %d, %+v, breaks %q, want %q", name, i, event, got, want)
			}
		}
	}
}
