package members

import (
	"runtime"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/roundrobin"
)

// gRPC picks a closed connection again and again until another goroutine has replaced the picker. Simulated time
// preempts no goroutine, so the pickers of etcd's clients yield now and then.

func init() { balancer.Register(yieldingBuilder{balancer.Get(roundrobin.Name)}) }

type yieldingBuilder struct{ balancer.Builder }

func (b yieldingBuilder) Build(c balancer.ClientConn, o balancer.BuildOptions) balancer.Balancer {
	return b.Builder.Build(yieldingConn{c}, o)
}

type yieldingConn struct{ balancer.ClientConn }

func (c yieldingConn) UpdateState(s balancer.State) {
	s.Picker = &yieldingPicker{Picker: s.Picker}
	c.ClientConn.UpdateState(s)
}

type yieldingPicker struct {
	balancer.Picker
	picks int
}

func (p *yieldingPicker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	p.picks++
	switch {
	case p.picks%20_000 == 0: // that goroutine may wait for the network
		time.Sleep(time.Millisecond)
	case p.picks%2000 == 0:
		runtime.Gosched()
	}
	return p.Picker.Pick(info)
}
