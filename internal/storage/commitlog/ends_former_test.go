package commitlog

import (
	"sync/atomic"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// interrupted is a broker whose starts end before the store has their names.
type interrupted struct {
	endsBroker
	known Witness
}

func newInterrupted(t *testing.T) *interrupted {
	w := &interrupted{endsBroker: newEndsBroker(t)}
	w.known = Witness{w.Dirs()[0].History.Start}
	w.opts.Witness, w.opts.AwaitsVerdicts = w.known, true
	return w
}

// killAt starts the broker, and kills it before an operation of its disk, or else after its verdicts.
func (w *interrupted) killAt(step int) (isJudged bool) {
	o := w.options()
	var left atomic.Int64
	left.Store(int64(step))
	o.Dirs[0].FS = vfs.NewFault(w.dirs[0], func(vfs.Op) error {
		n := left.Add(-1)
		if n == -1 {
			w.opts.Shared = o.Shared.(*vfs.MemShared).Clone()
		}
		if n < 0 {
			return syscall.EIO
		}
		return nil
	})
	if m, err := Open(w.t.Context(), o); err == nil {
		_, _ = m.JudgeStart(w.known) // it fails after the kill
		w.use(m)
		w.kill()
	}
	return left.Load() >= 0
}

// verdicts completes a start. It returns the number of replicas in doubt, and of those that would lead with a loss.
func (w *interrupted) verdicts() (doubts, losses int) {
	_, err := w.open().JudgeStart(w.known)
	w.check(err)
	for p := range int32(endsLogs + 1) { // the last one may be unknown
		l, err := w.again("t", p)
		w.check(err)
		if l.Missing() != cluster.NothingMissing {
			doubts++
		}
		if cause, _ := l.Loss(cluster.FromISR, false); cause != "" {
			losses++
		}
	}
	return doubts, losses
}

var stopsBeforeAStart = map[string]struct {
	stop          func(*interrupted)
	doubts        int
	reportsLosses bool
}{
	"a kill":                  {func(w *interrupted) { w.kill() }, 0, false},
	"a shutdown":              {func(w *interrupted) { w.close() }, 0, false},
	"a shutdown and a reboot": {func(w *interrupted) { w.close(); w.reboot() }, 0, false},
	"a power cut":             {func(w *interrupted) { w.kill(); w.reboot() }, endsLogs + 1, true},
	"a rollback by one record": {func(w *interrupted) {
		defer w.snapshot()()
		w.write(0, 1, 1)
	}, 1, true},
	"a rollback to before a replica without records": {func(w *interrupted) {
		defer w.snapshot()()
		w.write(endsLogs, 1, 0)
	}, endsLogs + 1, false},
}

func (w *interrupted) reboot() { w.opts.BootID, w.opts.Shared = "two", new(vfs.MemShared) }

func TestAKillAtAnyStepOfAStartChangesNoVerdict(t *testing.T) {
	for name, c := range stopsBeforeAStart {
		t.Run(name, func(t *testing.T) {
			for step, isJudged := 0, false; !isJudged; step++ {
				w := newInterrupted(t)
				c.stop(w)
				isJudged = w.killAt(step)
				w.killAt(step / 2)
				if doubts, losses := w.verdicts(); doubts != c.doubts || losses > 0 != c.reportsLosses {
					t.Fatalf("after a kill at step %d, %d replicas are in doubt, and %d report a loss", step, doubts, losses)
				}
			}
		})
	}
}

func TestAShutdownBeforeTheVerdictsChangesNone(t *testing.T) {
	for name, c := range stopsBeforeAStart {
		t.Run(name, func(t *testing.T) {
			w := newInterrupted(t)
			c.stop(w)
			for range 2 {
				w.open().close()
			}
			if doubts, losses := w.verdicts(); doubts != c.doubts || losses > 0 != c.reportsLosses {
				t.Errorf("%d replicas are in doubt, and %d report a loss", doubts, losses)
			}
		})
	}
}
