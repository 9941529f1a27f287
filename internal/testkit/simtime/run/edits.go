package main

import (
	_ "embed"
	"regexp"
	"strings"
)

// knownRelease is the release of Go for which the edits were written.
const knownRelease = "go1.27"

var (
	//go:embed runtime.go.txt
	runtimeSource string
	//go:embed maps.go.txt
	mapsSource string
)

// additions are new files in Go's source.
var additions = map[string]string{
	"runtime/zsimtime.go":               linkByName(runtimeSource),
	"internal/runtime/maps/zsimtime.go": linkByName(mapsSource),
}

var declaration = regexp.MustCompile(`(?m)^(?:func|var) (\w+)`)

// linkByName gives each function and variable a linkname. Otherwise the compiler numbers them, which shifts the numbers
// of others in the package's export data. So would a new named type or a closure.
func linkByName(source string) string {
	for _, m := range declaration.FindAllStringSubmatch(source, -1) {
		if directive := "//go:linkname " + m[1]; !strings.Contains(source, directive+" ") {
			source += directive + "\n"
		}
	}
	return source
}

// An edit replaces a text that occurs count times in a file of Go's source.
type edit struct {
	file     string
	count    int
	old, new string
}

func replace(file, old, new string) edit { return edit{file, 1, old, new} }
func before(file, old, code string) edit { return replace(file, old, code+"; "+old) }
func after(file, old, code string) edit  { return replace(file, old, old+"; "+code) }

const (
	mapsDir = "internal/runtime/maps/"
	// hashOfKey is for the maps with keys of eight bytes, which hash them inline. Such a key may be a pointer.
	hashOfKey = "hashOf(typ, abi.NoEscape(unsafe.Pointer(&key)), m.seed)"
)

func hasher(file string, count int) edit {
	return edit{mapsDir + file, count, "typ.Hasher(", "hashOf(typ,"}
}

// edits keep all line numbers, and leave alone what other packages can inline. So the export data stays the same, and
// only packages that import an edited one directly are compiled again.
var edits = []edit{
	// Time advances while goroutines wait for mutexes, and a mutex measures starvation by that time.
	replace("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"var isIdleInSynctest = [len(waitReasonStrings)]bool{"+
			"waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,"),
	after("runtime/sema.go", "func internal_sync_nanotime() int64 {", "if simulated(getg()) { return simClock() }"),

	// Packages note the time when they are initialized, and measure from there. So outside the bubble the wall clock
	// stands on the day before it begins. The monotonic clock runs.
	replace("runtime/time.go", "return sec, nsec, 0\n\t}\n\treturn time_now()",
		"return sec, nsec, 0\n\t}\n\treturn 1798675200, 0, nanotime()"),

	// Goroutines take turns.
	before("runtime/proc.go", "if procresize(procs) != nil {", "procs, sched.customGOMAXPROCS = 1, true"),
	before("runtime/synctest.go", "pc := sys.GetCallerPC()", "simBegin(gp)"),
	after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", "if simHold(gp) { return }"),
	before("runtime/proc.go", "if bubble != nil {\n\t\tbubble.decActive()\n\t}\n\n\tschedule()", "simParked(gp)"),
	after("runtime/proc.go", "func goexit0(gp *g) {", "simPass(gp)"),
	after("runtime/proc.go", "func goschedguarded_m(gp *g) {", "if canPreemptM(gp.m) { gopreempt_m(gp) }"),
	after("runtime/proc.go", "func goschedImpl(gp *g, preempted bool) {", "if !preempted { simPass(gp) }"),
	replace("runtime/proc.go", "if preempted && sched.gcwaiting.Load() {",
		"if simHold(gp) {} else if preempted && sched.gcwaiting.Load() {"),
	before("runtime/coro.go", "gogo(&gnext.sched)", "simSwitch(gnext)"),

	// The bubble does not notice collections.
	after("runtime/mgc.go", "func GC() {", "bubble := getg().bubble; getg().bubble = nil"),
	after("runtime/mgc.go", "mProf_PostSweep()\n\t}", "getg().bubble = bubble"),
	replace("runtime/mgc.go", "if poolcleanup != nil {", "if poolcleanup != nil && sim.bubble == nil {"),

	// Chance comes from the seed.
	replace("runtime/select.go", "cheaprandn(uint32(norder + 1))", "simOrder() % uint32(norder+1)"),
	replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = simOrder()"),
	after("runtime/rand.go", "func rand() uint64 {", "if gp := getg(); gp == gp.m.curg { return simRand() }"),
	after("runtime/rand.go", "func maps_rand() uint64 {", "return simMapRand()"),
	replace("runtime/rand.go", "mp.cheaprand = uint32(rand())", "mp.cheaprand = uint32(bootstrapRand())"),
	replace("runtime/rand.go", "mp.cheaprand64 = rand()", "mp.cheaprand64 = bootstrapRand()"),

	// A select starts its timers in the order in which it polls, instead of that of the channels' addresses.
	replace("runtime/select.go", "\tblockTimerChan(c)", ""),
	before("runtime/select.go", "nextp = &gp.waiting",
		"for _, i := range pollorder { if c := scases[i].c; c.timer != nil { blockTimerChan(c) } }"),

	// Hashes depend neither on the process, nor on the processor, nor on addresses.
	after(mapsDir+"runtime_alg.go", "func AlgInit() {",
		"for i := range hashkey { hashkey[i] = uintptr(i+1) * 0x9e3779b97f4a7c15 }; return"),
	replace("runtime/alg.go", "if t.TFlag&abi.TFlagRegularMemory != 0 {",
		"if simIsPointer(t) { return simHashPointer(p, h) }; if t.TFlag&abi.TFlagRegularMemory != 0 && !t.Pointers() {"),
	replace("runtime/mheap.go", "case _KindSpecialBubble:", "case _KindSpecialBubble, simKindIdentity:"),
	hasher("map.go", 5),
	hasher("table.go", 4),
	hasher("runtime.go", 2),
	{mapsDir + "runtime_fast64.go", 2, "memHash64Fallback(key, m.seed)", hashOfKey},
	replace(mapsDir+"runtime_fast64.go", "memHash64Fallback(uint64((uintptr)(key)), m.seed)", hashOfKey),
}
