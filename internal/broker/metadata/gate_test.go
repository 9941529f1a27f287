package metadata

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAGateHoldsRequestsUntilItIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate()
		if g.IsOpen(time.Now()) || g.Wait(t.Context(), time.Second) {
			t.Error("a new gate is open")
		}
		passed := make(chan bool)
		go func() { passed <- g.Wait(t.Context(), time.Minute) }()
		synctest.Wait()
		g.Open()
		if !<-passed || !g.IsOpen(time.Now()) {
			t.Error("the gate did not open")
		}
		g.Close()
		go func() { passed <- g.Wait(t.Context(), time.Minute) }()
		synctest.Wait()
		g.End()
		g.Open()
		if <-passed || g.IsOpen(time.Now()) {
			t.Error("an ended gate lets requests pass")
		}
	})
}

func TestADoubtEndsByItselfUnlessTheBrokerRegistersAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate()
		g.Doubt(time.Second)
		if g.Wait(t.Context(), time.Minute) {
			t.Error("a doubt opened a closed gate")
		}
		g.Open()
		g.Doubt(time.Second)
		g.Doubt(3 * time.Second)
		if g.Wait(t.Context(), 2*time.Second) || !g.Wait(t.Context(), 2*time.Second) {
			t.Error("the later doubt did not count")
		}
		g.Doubt(time.Second)
		g.Close()
		if g.Wait(t.Context(), time.Minute) {
			t.Error("a former doubt opened the gate")
		}
	})
}

func TestAPausedProcessHoldsRequestsForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate()
		g.Open()
		g.beat.Store(1)         // of a Run that got no processor since
		time.Sleep(time.Minute) // on synctest's fake clock
		if g.IsOpen(time.Now()) {
			t.Error("open after a minute of standstill")
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go g.Run(ctx)
		from := time.Now()
		if !g.Wait(t.Context(), time.Minute) || time.Since(from) != 2*gateBeat {
			t.Errorf("open after %v, want %v", time.Since(from), 2*gateBeat)
		}
	})
}
