package sim

import "klamm/internal/protocol/cluster"

// interrupt is a function that runs after a number of effects.
type interrupt struct {
	at int // number of effects, as World.carried counts them
	do func()
}

// InterruptAfter calls do after the given number of further effects, between two steps of the cluster. If the number is
// 0, it calls do now. Interrupts run in the order in which they were added.
func (w *World) InterruptAfter(effects int, do func()) {
	if effects == 0 {
		do()
		return
	}
	w.interrupts = append(w.interrupts, interrupt{w.carried + effects, do})
}

// Record starts to record the brokers for Carriers.
func (w *World) Record() { w.carriers = []cluster.BrokerID{} }

// Carriers returns the broker of each effect that was carried out since Record.
func (w *World) Carriers() []cluster.BrokerID { return w.carriers }

func (w *World) afterEffect(by cluster.BrokerID) {
	if w.carriers != nil {
		w.carriers = append(w.carriers, by)
	}
	for len(w.interrupts) > 0 && w.interrupts[0].at <= w.carried {
		do := w.interrupts[0].do
		w.interrupts = w.interrupts[1:]
		do()
	}
}
