package whole

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	seedFlag = flag.Uint64("whole.seed", 1, "the seed")
	logFlag  = flag.String("whole.log", "", "a file for the brokers' logs, written after a failure or with -v")
)

// violationKind names a promise that was broken.
type violationKind string

const (
	lost          violationKind = "an acknowledged record is lost"
	doubled       violationKind = "a record is there twice"
	misplaced     violationKind = "a record is not at its offset, or out of order"
	uncommitted   violationKind = "a record can be read that was not committed"
	torn          violationKind = "a transaction is there in part"
	revived       violationKind = "a deleted record is back"
	revivedKey    violationKind = "a key is back after its tombstone"
	skipped       violationKind = "a group has skipped a record"
	repeated      violationKind = "a group gets a record again that it had committed"
	splitKey      violationKind = "a key is in two partitions"
	wrongOffset   violationKind = "a group has another offset than it has committed"
	unreadable    violationKind = "a replica cannot be read from its start to its end"
	diverged      violationKind = "in-sync replicas give different answers"
	stuck         violationKind = "an operation does not end"
	notRecovered  violationKind = "the cluster does not recover"
	leftBehind    violationKind = "a directory outlives a purge"
	falseFinding  violationKind = "the doctor finds something in a sound cluster"
	unreported    violationKind = "records are lost, and the doctor does not say so"
	brokerHasDied violationKind = "a broker has ended by itself"
	missedPath    violationKind = "a script does not reach what it tests"
)

type violation struct {
	kind violationKind
	text string
}

// historyLines is the length of the history that a failure prints.
const historyLines = 30

// journal has what has happened in a run.
type journal struct {
	began              time.Time
	operations, faults atomic.Int64

	lock      sync.Mutex
	log       bytes.Buffer // the history, with the brokers' logs and the errors of clients
	history   []string     // the operations and the faults
	violation *violation   // the first
	reached   map[rarePath]int
}

func newJournal() *journal { return &journal{began: time.Now(), reached: map[rarePath]int{}} }

// clock formats a time as in the log.
func (j *journal) clock(t time.Time) string { return fmt.Sprintf("%.6f", t.Sub(j.began).Seconds()) }

// note adds a line to the history and the log.
func (j *journal) note(format string, args ...any) {
	line := j.clock(time.Now()) + " " + fmt.Sprintf(format, args...)
	j.lock.Lock()
	defer j.lock.Unlock()
	j.history = append(j.history, line)
	fmt.Fprintln(&j.log, line)
}

// detail adds a line to the log.
func (j *journal) detail(format string, args ...any) {
	j.lock.Lock()
	defer j.lock.Unlock()
	fmt.Fprintf(&j.log, "%s     %s\n", j.clock(time.Now()), fmt.Sprintf(format, args...))
}

func (j *journal) violated(v violation) {
	j.note("violation: %s: %s", v.kind, v.text)
	j.lock.Lock()
	defer j.lock.Unlock()
	j.violation = cmp.Or(j.violation, &v)
}

// report fails the test after a violation, and prints the lines that the runner of seeds reads.
func (w *world) report(t *testing.T) {
	w.lock.Lock()
	defer w.lock.Unlock()
	if w.violation != nil {
		t.Errorf("seed %d: %s\ndrawn: %s\n%s", *seedFlag, w.violation.kind, strings.Join(w.plan.names, ","),
			strings.Join(w.history[max(len(w.history)-historyLines, 0):], "\n"))
	}
	if *logFlag != "" && (t.Failed() || testing.Verbose()) {
		if err := os.WriteFile(*logFlag, w.log.Bytes(), 0o600); err != nil {
			t.Error(err)
		}
	}
	w.printPaths()
	fmt.Printf("whole: seed=%d simulated=%.0fs operations=%d faults=%d trace=%.8x\n", *seedFlag,
		time.Since(w.began).Seconds(), w.operations.Load(), w.faults.Load(), sha256.Sum256(w.log.Bytes()))
}
