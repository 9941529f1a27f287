package sim

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"klamm/internal/testkit/testsize"
)

var (
	seedFlag  = flag.Int64("sim.seed", -1, "run this one seed and print its trace")
	seedsFlag = flag.Int("sim.seeds", testsize.Pick(20, 150), "how many random schedules to run")
	stepsFlag = flag.Int("sim.steps", 400, "steps of a random schedule before everything is repaired")
)

var (
	keepFlag  = flag.String("sim.keep", "", "of the seed only these steps, as a shrunk schedule names them: 3,17,40")
	quietFlag = flag.Bool("sim.quiet", false, "no faults of store, links and deletions, as a shrunk schedule may say")
	firstFlag = flag.Uint64("sim.first", 0, "the first of the seeds")
)

// runSchedule runs a schedule, ends the disturbance and then repairs everything. The checks run after each of the two.
func runSchedule(s Schedule, o Options) *World {
	o.Seed = s.Seed
	w := New(o)
	w.Run(s)
	w.tracef(nil, "calm")
	w.Calm()
	w.SettleFor(2000)
	w.Degraded()
	w.Probe()
	w.Heal()
	w.Settle()
	w.CatchUp()
	if len(w.failures) == 0 {
		w.Final()
	}
	w.Close()
	return w
}

// The checks test W7, W20 and W23 in every schedule: no reassignment outlives its topic, no replica stays on a broker
// that it was moved away from, and every write is fenced.
func TestRandomSchedulesEndInAConsistentCluster(t *testing.T) {
	t.Parallel()
	if *seedFlag >= 0 {
		s := NewSchedule(uint64(*seedFlag), *stepsFlag)
		s.Quiet = *quietFlag
		if *keepFlag != "" {
			s.Steps = parseSteps(t, *keepFlag)
		}
		verify(t, runSchedule(s, Options{Trace: func(s string) { fmt.Println(s) }}))
		return
	}
	events, began := 0, time.Now()
	for i := range uint64(*seedsFlag) {
		s := NewSchedule(*firstFlag+i, *stepsFlag)
		w := runSchedule(s, Options{})
		events += w.steps
		if f := w.Failures(); len(f) > 0 {
			t.Errorf("seed %d: %s\n%s", s.Seed, f[0], explainFailure(s, Options{}))
		}
		if *seedsFlag > 1000 && (i+1)%500 == 0 {
			fmt.Printf("%d seeds of %d, %d events, %.0f seeds/s\n", i+1, *seedsFlag, events, float64(i+1)/time.Since(began).Seconds())
		}
	}
	t.Logf("%d seeds, %d events", *seedsFlag, events)
}

// These seeds have found faults in longer runs.
func TestSchedulesThatOnceFailed(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{
		2000149, 2000166, // only members that had restarted were left in the ISR
		2001494, 2002748, // the write that begins the comparison of logs failed
		3018762, 3028208, // a log dir failed, then a write, and then its broker began to shut down
		4020698, // a log dir failed on a broker that the controller could not reach
		4003759, // the write that replaced an unreachable leader failed
	} {
		verify(t, runSchedule(NewSchedule(seed, 400), Options{}))
	}
	for _, seed := range []uint64{
		2002846, // a reassignment elected a broker that did not know yet that it had caught up
		3019227, // a former controller read a state of its successor, and continued
	} {
		verify(t, runSchedule(NewSchedule(seed, 400), Options{ProtocolRolls: true}))
	}
	// A leader removed the only member of its ISR that had not restarted.
	verify(t, runSchedule(NewSchedule(4017981, 400), Options{LeadersWriteISR: true}))
}

// If leaders write their ISRs themselves, the controller's information is old, and it never learns of some changes.
func TestSchedulesWhereLeadersWriteTheirISR(t *testing.T) {
	t.Parallel()
	runSchedules(t, Options{LeadersWriteISR: true})
}

// During a rolling change of the protocol version, some leaders write their ISRs and others send requests. The
// controller can have either version.
func TestSchedulesWhereSomeLeadersWriteTheirISR(t *testing.T) {
	t.Parallel()
	runSchedules(t, Options{ProtocolRolls: true})
}

func runSchedules(t *testing.T, o Options) {
	for i := range uint64(*seedsFlag) {
		s := NewSchedule(*firstFlag+i, *stepsFlag)
		if f := runSchedule(s, o).Failures(); len(f) > 0 {
			t.Errorf("seed %d: %s\n%s", s.Seed, f[0], explainFailure(s, o))
		}
	}
}

func TestRandomSchedulesInWhichTheStoreNamesChangedTopics(t *testing.T) {
	for seed := range uint64(testsize.Pick(10, 60)) {
		verify(t, runSchedule(NewSchedule(seed, 400), Options{NamedTopics: true}))
	}
}
