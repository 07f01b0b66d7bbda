package simulation

// A Patch replaces Old, which must occur in File, with New. The program in ./overlay applies patches to copies of the
// files, for Go's -overlay flag, so neither the toolchain nor the product is modified.
type Patch struct {
	File, Old, New string
}

// RuntimePatches returns the changes to Go's standard library that make a synctest bubble deterministic. The file names
// are relative to GOROOT/src.
//
// A bubble already has its own clock. But math/rand, select, simultaneous timers, and map iteration are still random,
// and the scheduler preempts goroutines according to real time.
func RuntimePatches() []Patch {
	return []Patch{
		{File: "runtime/synctest.go", Old: "type synctestBubble struct {", New: bubbleRandom},
		{File: "math/rand/v2/rand.go", Old: "runtime_rand runtime.rand", New: "runtime_rand runtime.bubbleRand"},
		{File: "runtime/select.go", Old: "cheaprandn(uint32(norder + 1))", New: "bubbleRand() % uint64(norder+1)"},
		{File: "runtime/time.go", Old: "t.rand = cheaprand()", New: "t.rand = uint32(bubbleRand())"},
		{File: "internal/runtime/maps/runtime_alg.go", Old: "bootstrapRand()", New: "uint64(i+1) * 0x9e3779b97f4a7c15"},
		{
			// Maps use only the time, and don't advance the bubble's sequence. Otherwise, a cache that is filled once
			// per process would make a history depend on whether it is the first.
			File: "runtime/rand.go",
			Old:  "func rand() uint64 {",
			New:  "func rand() uint64 { if b := getg().bubble; b != nil { return mixBits(uint64(b.now)) }",
		},
		{File: "runtime/proc.go", Old: "func retake(now int64) uint32 {", New: rarePreemption},
	}
}

// bubbleRandom gives each bubble its own sequence of random numbers. The sequence depends on the bubble's clock, and so
// on the history's seed.
const bubbleRandom = `
// mixBits is the finalizer of SplitMix64.
//
//go:nosplit
func mixBits(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

//go:linkname bubbleRand
func bubbleRand() uint64 {
	b := getg().bubble
	if b == nil {
		return rand()
	}
	b.draws++
	return mixBits(mixBits(b.draws) + uint64(b.now))
}

type synctestBubble struct {
	draws uint64`

// rarePreemption preempts only a goroutine that has run for seconds, so that a test's timeout still works.
const rarePreemption = `
var lastRetake int64

func retake(now int64) uint32 {
	if now-lastRetake < 5e9 {
		return 0
	}
	lastRetake = now`
