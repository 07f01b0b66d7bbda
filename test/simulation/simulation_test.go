package simulation

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed; 0 chooses a random one")
	seedCount = flag.Int("seeds", 50, "how many consecutive seeds to run")
	timeLimit = flag.Duration("for", 0, "if set, run consecutive seeds for this long instead")
	planted   = flag.Bool("planted", false, "the build has the overlay with the planted bugs")
)

func TestHistoriesKeepTheGuarantees(t *testing.T) {
	const maxFailures = 10
	simulate := newSimulator(t)
	first, start := cmp.Or(*firstSeed, 1+rand.Uint64N(1e15)), time.Now()
	played, failures := 0, 0
	isDone := func() bool {
		if *timeLimit > 0 {
			return time.Since(start) > *timeLimit
		}
		return played >= *seedCount
	}
	for ; !isDone() && failures < maxFailures; played++ {
		seed := first + uint64(played)
		h := simulate(seed).history
		if len(h.violations) > 0 {
			failures++
			t.Errorf("seed %d: %v\nTo replay it, run: make simulate SEED=%d\n%v", seed, h.violations[0], seed, h)
		} else if *seedCount == 1 {
			t.Logf("the history of seed %d:\n%v", seed, h)
		}
	}
	t.Logf("%d histories, starting with seed %d; %d have a violation", played, first, failures)
}

// A workload that Pawl always rejects would satisfy every invariant, so this test requires successes.
func TestEveryEntryPointCompletesOrders(t *testing.T) {
	needtest.SecondTier(t, needtest.Slow)
	type workload struct {
		entry     entryPoint
		authority authority
	}
	missing := map[workload]bool{{viaTool, byToolApproval}: true, {viaMiddleware, byHTTPKey}: true}
	for _, entry := range []entryPoint{viaGate, viaServer, viaWorker, viaScript} {
		for _, authority := range []authority{byKey, byStoredGrant, bySignedGrant, byApproval} {
			missing[workload{entry, authority}] = true
		}
	}
	simulate := newSimulator(t)
	for seed := uint64(1); seed < 5000 && len(missing) > 0; seed++ { // the rarest has about 4 in 1,000 seeds
		w := simulate(seed)
		for _, o := range w.orders {
			completed := o.sawSuccess != nil && o.sawSuccess.name != lastProcess
			if completed && !o.autoApproved && len(w.scenario.entryPoints) == 1 {
				delete(missing, workload{w.scenario.entryPoints[0], o.authority})
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("these workloads never succeeded: %v", missing)
	}
}

func TestSeedReproducesItsHistory(t *testing.T) {
	if !isRuntimeSeeded(t) {
		t.Skip("this needs the seeded runtime; run make simulation")
	}
	simulate := newSimulator(t)
	var texts []string
	for i := range *seedCount {
		texts = append(texts, simulate(*firstSeed+uint64(i)).String())
	}
	identical := 0
	for i, text := range slices.Backward(texts) { // a history must not depend on those before it
		if simulate(*firstSeed+uint64(i)).String() == text {
			identical++
		}
	}
	t.Logf("%d of %d seeds reproduce every event at the same microsecond", identical, len(texts))
	if identical < len(texts)*9/10 {
		t.Error("too few seeds are reproducible; look for a new source of nondeterminism")
	}
}

func TestPlantedBugsAreDetected(t *testing.T) {
	if !*planted {
		t.Skip("this needs a build with the planted bugs; run make simulation")
	}
	const maxHistories = 20_000
	for _, bug := range PlantedBugs() {
		t.Run(bug.Name, func(t *testing.T) {
			t.Setenv(BugVariable, bug.Name)
			simulate := newSimulator(t)
			isExpected := func(e event) bool { return strings.Contains(e.String(), bug.DetectedAs) }
			for seed, played := *firstSeed, 0; played < maxHistories; seed++ {
				if bug.NeedsTool && !chooseScenario(newRandom(seed)).uses(viaTool) {
					continue
				}
				played++
				if slices.ContainsFunc(simulate(seed).violations, isExpected) {
					t.Logf("%d histories until %q, with seed %d", played, bug.DetectedAs, seed)
					return
				}
			}
			t.Errorf("none of %d histories reports %q", maxHistories, bug.DetectedAs)
		})
	}
}

// newSimulator returns a function that plays one history. On the seeded runtime, it also removes the two remaining
// influences on the order of goroutines: it uses one thread, and collects garbage only between histories.
func newSimulator(t *testing.T) func(seed uint64) *simulation {
	issuer := newIssuer(t)
	if isRuntimeSeeded(t) {
		threads, gcPercent := runtime.GOMAXPROCS(1), debug.SetGCPercent(-1)
		t.Cleanup(func() {
			runtime.GOMAXPROCS(threads)
			debug.SetGCPercent(gcPercent)
		})
	}
	played := 0
	return func(seed uint64) *simulation {
		if played%10 == 0 {
			runtime.GC()
		}
		played++
		finished := false
		defer func() {
			if !finished { // a deadlock or a leaked goroutine makes synctest panic
				t.Logf("seed %d didn't finish", seed)
			}
		}()
		w := playHistory(t, seed, issuer)
		finished = true
		return w
	}
}

// isRuntimeSeeded reports whether the test was built with RuntimePatches.
func isRuntimeSeeded(t *testing.T) bool {
	var draws [2]uint64
	for i := range draws {
		synctest.Test(t, func(*testing.T) { draws[i] = rand.Uint64() })
	}
	return draws[0] == draws[1]
}
