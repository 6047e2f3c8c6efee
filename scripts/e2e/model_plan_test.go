package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// modelNeed is what a step needs from the machine or the cluster.
type modelNeed int

const (
	needsNothing modelNeed = iota
	needsMount
	needsPKI
	needsRelease
)

// modelStep is a named write or fault. It creates the entities that it needs, if there are none, and ends
// its fault before it returns. Any step can therefore be removed from a plan.
type modelStep struct {
	name  string
	run   func(*modelRun)
	needs modelNeed
	// seed determines the step's own random choices.
	seed uint64
}

// modelPlan is a cluster and the steps that run on it.
type modelPlan struct {
	store string // bolt or postgres
	mtls  string // shared or pki
	steps []modelStep
}

var modelStores = []string{"bolt", "postgres"}

// modelHands is the number of plans among which the steps of a store are dealt, and modelSeedsPerDeck the
// number of seeds that have every step on both stores.
const (
	modelHands        = 7
	modelSeedsPerDeck = 2 * modelHands
)

// modelSteps returns every kind of step for a store.
func modelSteps(store string) (writes, faults []modelStep) {
	faults = slices.Concat(faultSteps(store), longSteps(), outageSteps(), diskSteps(store), lostStoreSteps(), balancerSteps(store), certificateSteps())
	for i := range faults {
		faults[i].run = withAutomation(faults[i].run)
	}
	return writeSteps(), faults
}

// drawModelPlan returns the plan of a seed. Consecutive seeds alternate between the stores, and take their
// steps from one shuffled deck, so that every kind of step runs equally often.
func drawModelPlan(seed uint64) modelPlan {
	plan := modelPlan{store: modelStores[seed%2], mtls: "shared"}
	writes, faults := modelSteps(plan.store)
	dealer := rand.New(rand.NewPCG(seed/modelSeedsPerDeck, seed%2))
	own := rand.New(rand.NewPCG(seed, 2))
	for i, step := range slices.Concat(shuffledSteps(dealer, faults), shuffledSteps(dealer, writes)) {
		if uint64(i)%modelHands == seed/2%modelHands {
			step.seed = own.Uint64N(1000)
			plan.steps = append(plan.steps, step)
		}
	}
	plan.steps = shuffledSteps(own, plan.steps)
	if plan.needs(needsPKI) || own.IntN(3) == 0 {
		plan.mtls = "pki"
	}
	return plan
}

func shuffledSteps(rnd *rand.Rand, steps []modelStep) []modelStep {
	rnd.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

func (p modelPlan) needs(need modelNeed) bool {
	return slices.ContainsFunc(p.steps, func(s modelStep) bool { return s.needs == need })
}

// String returns the plan as parseModelPlan reads it, such as "bolt shared deleteKey:7 cutOff:12".
func (p modelPlan) String() string {
	words := []string{p.store, p.mtls}
	for _, s := range p.steps {
		words = append(words, fmt.Sprintf("%s:%d", s.name, s.seed))
	}
	return strings.Join(words, " ")
}

func parseModelPlan(text string) (modelPlan, error) {
	words := strings.Fields(text)
	if len(words) < 2 || !slices.Contains(modelStores, words[0]) || !slices.Contains([]string{"shared", "pki"}, words[1]) {
		return modelPlan{}, fmt.Errorf("expected bolt or postgres, shared or pki, and the steps, got %q", text)
	}
	plan := modelPlan{store: words[0], mtls: words[1]}
	writes, faults := modelSteps(plan.store)
	kinds := slices.Concat(writes, faults)
	for _, word := range words[2:] {
		name, number, _ := strings.Cut(word, ":")
		i := slices.IndexFunc(kinds, func(s modelStep) bool { return s.name == name })
		seed, err := strconv.ParseUint(number, 10, 64)
		if i < 0 || err != nil {
			return modelPlan{}, fmt.Errorf("expected a step for %s and its seed, such as deleteKey:7, got %q", plan.store, word)
		}
		kinds[i].seed = seed
		plan.steps = append(plan.steps, kinds[i])
	}
	if plan.needs(needsPKI) && plan.mtls != "pki" {
		return modelPlan{}, fmt.Errorf("the certificate steps need pki, got %q", plan.mtls)
	}
	return plan, nil
}

// shrinkModelPlan returns a part of a failed plan that fails too. It tries each step alone, which is usually
// enough, and then removes one step at a time. It calls fails concurrently.
func shrinkModelPlan(plan modelPlan, fails func(modelPlan) bool) modelPlan {
	firstFailing := func(choose func(i int) []modelStep) (modelPlan, bool) {
		candidates := make([]modelPlan, len(plan.steps))
		failed := make([]bool, len(plan.steps))
		var work sync.WaitGroup
		for i := range candidates {
			candidates[i] = modelPlan{plan.store, plan.mtls, choose(i)}
			work.Go(func() { failed[i] = fails(candidates[i]) })
		}
		work.Wait()
		if i := slices.Index(failed, true); i >= 0 {
			return candidates[i], true
		}
		return plan, false
	}
	plan, _ = firstFailing(func(i int) []modelStep { return plan.steps[i : i+1] })
	for shorter := true; shorter && len(plan.steps) > 2; {
		plan, shorter = firstFailing(func(i int) []modelStep { return slices.Concat(plan.steps[:i], plan.steps[i+1:]) })
	}
	return plan
}

func TestModelDefaultSeedsHaveEveryStep(t *testing.T) {
	t.Parallel()
	drawn := map[string]bool{}
	for seed := range uint64(modelSeedsPerDeck) {
		plan := drawModelPlan(seed)
		for _, s := range plan.steps {
			drawn[plan.store+" "+s.name] = true
		}
		if parsed, err := parseModelPlan(plan.String()); err != nil || parsed.String() != drawModelPlan(seed).String() {
			t.Errorf("parseModelPlan(%q) = %q, %v, want the plan of seed %d", plan, parsed, err, seed)
		}
	}
	for _, store := range modelStores {
		writes, faults := modelSteps(store)
		for _, s := range slices.Concat(writes, faults) {
			if !drawn[store+" "+s.name] {
				t.Errorf("no default seed has %s on %s", s.name, store)
			}
		}
	}
}

func TestModelShrinksPlans(t *testing.T) {
	t.Parallel()
	plan, err := parseModelPlan("bolt shared deleteKey:1 cutOff:2 killNode:3 deleteKey:4 scaleIn:5")
	if err != nil {
		t.Fatal(err)
	}
	for _, culprits := range []string{"killNode:3", "cutOff:2 deleteKey:4", "deleteKey:1 killNode:3 scaleIn:5"} {
		got := shrinkModelPlan(plan, func(p modelPlan) bool {
			return !slices.ContainsFunc(strings.Fields(culprits), func(step string) bool { return !strings.Contains(p.String(), step) })
		})
		if want := "bolt shared " + culprits; got.String() != want {
			t.Errorf("shrinkModelPlan() = %q, want %q", got, want)
		}
	}
}
