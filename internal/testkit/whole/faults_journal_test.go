package whole

import (
	"math/rand/v2"
	"slices"

	"klamm/internal/base/vfs"
)

// awaitRound returns when a broker has written a round into a journal, and has not synced it.
func (w *world) awaitRound() {
	w.awaitOp(func(_ *mount, op vfs.Op) bool { return op.Kind == vfs.OpSync && isJournal(op.Name) })
}

// tearRound is a power cut that only leaves what was synced, and a part of a round.
func (m *machine) tearRound() (boot func()) {
	before := m.allDisks()
	boot = m.loseUnsynced()
	for i, d := range m.allDisks() {
		if d.tearRound(before[i].files) {
			m.w.reach(roundIsTorn)
		}
	}
	return boot
}

func (w *world) cutPowerInRound() {
	w.awaitRound()
	w.blackOutBy((*machine).tearRound, func() {})
}

// awaitReplayStep follows a start. It returns before the nth change of a disk since the broker has found a journal, or
// false if there is none. The later ones are those of the register and of the recovery.
func (m *machine) awaitReplayStep(n int) bool {
	changes := []vfs.OpKind{vfs.OpWrite, vfs.OpSync, vfs.OpRemove, vfs.OpRename, vfs.OpSyncDir}
	hasJournal := false
	return m.w.awaitOp(func(at *mount, op vfs.Op) bool {
		if at.p.m != m || at.p.ready.Load() {
			return false
		}
		if hasJournal = hasJournal || isJournal(op.Name); hasJournal && slices.Contains(changes, op.Kind) {
			n--
		}
		return n == 0
	})
}

// killOnly is a kill in the form of a power cut.
func (m *machine) killOnly() (start func()) {
	m.kill()
	return m.start
}

// interruptReplay returns a power cut after which a second fault hits a step of the replay.
func interruptReplay(first halt, step int, second halt) halt {
	return func(m *machine) func() {
		boot := first(m)
		return func() {
			if boot(); m.awaitReplayStep(step) {
				if slices.ContainsFunc(new(m.allDisks())[:], (*disk).hasJournal) {
					m.w.reach(replayIsInterrupted)
				}
				second(m)()
			}
		}
	}
}

func (w *world) interruptReplays() {
	second := oneOf([]halt{(*machine).cutPower, (*machine).killOnly})
	w.blackOutBy(interruptReplay((*machine).cutPower, 1+rand.N(20), second), func() {})
}

// damageJournal cuts the power of a broker, and spoils a round in each of its journals.
func (w *world) damageJournal() {
	m := w.anyBroker()
	w.damage(m, func() func() {
		boot := m.loseUnsynced()
		for _, d := range m.allDisks() {
			if entries := d.journalEntries(); len(entries) > 0 {
				d.damageEntry(oneOf(entries))
			}
		}
		return func() {
			m.noteLoneReplica() // only now, because a deletion that had begun may have ended without the broker
			boot()
		}
	})
}
