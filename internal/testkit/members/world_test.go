package members

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire/wiretest"
	"klamm/internal/testkit/simtime"
)

var (
	seedFlag = flag.Uint64("whole.seed", 1, "the seed")
	logFlag  = flag.String("whole.log", "", "a file for the brokers' logs, which stays after a failure or with -v")
)

// patience is the time in which the cluster has to recover, or an operation has to end.
const patience = 2 * time.Minute

// world is a cluster, and what its operator knows about it. It needs no locks: in simulated time, goroutines only
// change where they block.
type world struct {
	t       *testing.T
	began   time.Time
	log     *os.File
	history []string

	net          *wiretest.Net
	machines     []*machine
	steps        chan *machine // see takesStep
	acknowledged []string      // names of nodes
	// isStrict is set while no fault but an election can occur. A command must then succeed at once.
	isStrict                   bool
	writes, operations, faults int
}

// setup describes a new cluster.
type setup struct {
	brokers, members int
	replaces         bool // etcd.member.replace
}

// simulate starts a cluster, runs a script as its operator, and checks the cluster before and after a restart.
func simulate(t *testing.T, s setup, script func(*world)) {
	dir := t.TempDir()
	log, err := os.Create(cmp.Or(*logFlag, filepath.Join(dir, "log")))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	simtime.Run(t, *seedFlag, func(t *testing.T) {
		w := &world{t: t, began: time.Now(), log: log, net: wiretest.NewNet(), steps: make(chan *machine)}
		w.net.Delay = func() time.Duration { return rand.N(2 * time.Millisecond) }
		simtime.Enter("operator", terminal{w: w, takesSteps: true})
		w.note("setup: %+v", s)
		for i := range s.brokers {
			w.machines = append(w.machines, &machine{w: w, id: cluster.BrokerID(i + 1), port: 2380,
				dir: filepath.Join(dir, fmt.Sprint(i+1)), isMember: i < s.members, replaces: s.replaces})
		}
		for _, m := range w.machines {
			m.updateFile()
			m.start()
		}
		w.awaitWrites()
		script(w)
		w.check()
		w.restartAll()
		w.check()
		for _, m := range w.machines {
			m.stop()
		}
		time.Sleep(patience) // for the last timeouts of etcd
		w.summarize()
	})
	if !testing.Verbose() {
		_ = os.Remove(log.Name())
	}
}

func (w *world) clock() string { return fmt.Sprintf("%.4f", time.Since(w.began).Seconds()) }

// note adds a line to the history and the log.
func (w *world) note(format string, args ...any) {
	line := w.clock() + " " + fmt.Sprintf(format, args...)
	w.history = append(w.history, line)
	fmt.Fprintln(w.log, line)
}

// summarize prints the line that the runner of seeds reads.
func (w *world) summarize() {
	fmt.Printf("whole: seed=%d simulated=%.0fs operations=%d faults=%d trace=%.8x\n", *seedFlag,
		time.Since(w.began).Seconds(), w.operations, w.faults, sha256.Sum256(fmt.Append(nil, w.acknowledged)))
}

// fail ends the process, because brokers that are stuck cannot be stopped. The log ends with their stacks.
func (w *world) fail(format string, args ...any) {
	w.note("violation: "+format, args...)
	_ = pprof.Lookup("goroutine").WriteTo(w.log, 1)
	fmt.Printf("--- FAIL: %s\n%s\n", w.t.Name(), strings.Join(w.history[max(len(w.history)-30, 0):], "\n"))
	w.summarize()
	os.Exit(1)
}

func (w *world) must(err error) {
	if err != nil {
		w.fail("%v", err)
	}
}

// await calls try until it succeeds.
func (w *world) await(what string, try func() error) {
	for end := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			w.fail("waited in vain until %s: %v", what, err)
		}
	}
}

func (w *world) broker(id int) *machine { return w.machines[id-1] }

func (w *world) next(m *machine) *machine { return w.machines[int(m.id)%len(w.machines)] }

func (w *world) members() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.isMember })
}

func (w *world) clients() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.isMember })
}

// setting returns an etcd.cluster that is up to date.
func (w *world) setting() (members []config.EtcdMember) {
	for _, m := range w.members() {
		members = append(members, m.entry())
	}
	return members
}

func oneOf[T any](all []T) T { return all[rand.N(len(all))] }

// aWhile returns a time up to limit. Short ones are more likely.
func aWhile(limit time.Duration) time.Duration { return rand.N(limit) >> rand.N(4) }
