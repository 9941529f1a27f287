package commitlog

import (
	"errors"
	"testing"
)

func TestNoCheckActsWithoutAKeeper(t *testing.T) {
	b, bases := segmented(t)
	b.cfg.RetentionBytes = 0
	m, err := Open(t.Context(), b.options())
	if err != nil {
		t.Fatal(err)
	}
	b.Manager = m
	l := b.returned("t", 0)
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	if err := errors.Join(l.CopyStart(bases[1], false), b.Retainer().Check(t.Context(), b.Logs())); err != nil {
		t.Fatal(err)
	}
	if l.Floor() != 0 || l.LogStartOffset() != bases[1] {
		t.Errorf("the floor is %d and the start %d, want 0 and %d", l.Floor(), l.LogStartOffset(), bases[1])
	}
	b.Retainer().SetKeeper(noUndo{})
	if err := b.Retainer().Check(t.Context(), b.Logs()); err != nil || l.Floor() != l.LogEndOffset() {
		t.Errorf("with a keeper the floor is %d, want %d: %v", l.Floor(), l.LogEndOffset(), err)
	}
}
