package whole

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

var (
	timeFlag = flag.Duration("whole.time", 2*time.Minute, "the simulated time in which a seed begins operations and faults")
	withFlag = flag.String("whole.with", "", "the choices of each seed, with commas, instead of those that it draws")
)

// TestSeed runs random operations and faults on a cluster whose applications never stop.
func TestSeed(t *testing.T) {
	p := with(draw(*seedFlag)...)
	if *withFlag != "" {
		p = with(strings.Split(*withFlag, ",")...)
	}
	simulate(t, p, func(w *world) {
		w.note("drawn: %s", strings.Join(p.names, ","))
		var end time.Time
		actors := []func(){func() { w.causeFaults(end) }}
		for _, name := range []string{"orders", "payments"}[:cmp.Or(p.topics, 1)] {
			topic := w.newTopic(name)
			topic.produce(10)
			topic.settled.startedAt = time.Now()
			topic.startApplications()
			topic.commit()
			actors = append(actors, func() { topic.operate(end) })
		}
		w.startSchemaAdders()
		end = time.Now().Add(*timeFlag)
		w.together(actors...)
		w.checkBackup()
		w.finish()
	})
}

func (w *world) causeFaults(end time.Time) {
	for len(w.plan.faults) > 0 && time.Now().Before(end) {
		w.sleep(aWhile(10 * time.Second))
		target, c := w.awaitSteps(rand.N(6)), oneOf(w.plan.faults)
		w.gently(func() {
			w.target = target
			w.hit(c.name, c.fault)
		})
	}
}

// takesStep is called when a broker writes to the store, or renames or removes a file. Operations consist of such
// steps, and are over in milliseconds. A fault at a random time would hardly ever fall between two of them.
func (m *machine) takesStep() {
	select {
	case m.w.steps <- m:
	default:
	}
}

// awaitSteps returns the broker that has taken the last of n steps, or nil if the cluster is idle.
func (w *world) awaitSteps(n int) (last *machine) {
	idle := time.After(3 * time.Second)
	for range n {
		select {
		case last = <-w.steps:
		case <-idle:
			return nil
		}
	}
	return last
}

func (t *topic) operate(end time.Time) {
	for len(t.w.plan.operations) > 0 && time.Now().Before(end) {
		t.w.sleep(aWhile(10 * time.Second))
		t.perform(oneOf(t.w.plan.operations))
	}
}

// perform runs an operation. A check does not always follow, so that the next operation can meet its late effects.
func (t *topic) perform(c choice) {
	lock := t.w.operating.RLocker()
	if c.isExclusive {
		lock = &t.w.operating
	}
	lock.Lock()
	defer lock.Unlock()
	t.w.note("operation: %s of %s", c.name, t.name)
	t.w.operations.Add(1)
	for _, each := range t.w.allTopics() {
		if each == t || c.isExclusive {
			each.settled.change(func() { each.settled.records = nil })
		}
	}
	c.operation(t)
	if rand.N(2) == 0 {
		t.checkViews(rand.N(2) == 0)
		t.checkParkedOffset()
	}
}
