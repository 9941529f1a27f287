package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/protocol/cluster"
)

// settledCheck is the time between two checks whether all brokers know of a stop or a start.
const settledCheck = 10 * time.Millisecond

var errDevEnds = errors.New("klamm dev is ending")

// Brokers implements devcontrol.Cluster. It returns none until the cluster is ready.
func (d *devRun) Brokers() []devcontrol.Broker {
	if !hasHappened(d.ready) {
		return nil
	}
	all := make([]devcontrol.Broker, len(d.brokers))
	for i := range all {
		all[i] = devcontrol.Broker{ID: int32(i + 1), Address: d.addresses[i], Up: d.brokers[i].Load().isUp()}
	}
	return all
}

// Do implements devcontrol.Cluster.
func (d *devRun) Do(ctx context.Context, action devcontrol.Action, id int32) error {
	if err := devcontrol.CheckID(id, len(d.brokers)); err != nil {
		return err
	}
	b, err := d.change(action, int(id-1))
	if err != nil {
		return err
	}
	for !d.isSettled() || b.isUp() && b.service.admin.CaughtUp().Problem != "" {
		if !wait.Sleep(ctx, settledCheck) {
			return ctx.Err()
		}
	}
	return nil
}

// change stops or starts the broker with an index, and returns its last run.
func (d *devRun) change(action devcontrol.Action, i int) (*devBroker, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	switch {
	case d.ctx.Err() != nil:
		return nil, errDevEnds
	case !hasHappened(d.ready):
		return nil, errors.New("klamm dev is still starting")
	}
	b := d.brokers[i].Load()
	wasUp := b.isUp()
	switch action {
	case devcontrol.Start:
		if wasUp {
			return b, nil
		}
		b = d.launch(i, 0)
		select {
		case <-b.ready:
			return b, nil
		case <-b.ended:
			if b.err == nil {
				return nil, errDevEnds
			}
			return nil, b.err
		}
	case devcontrol.Stop:
		b.handOver.Store(!strings.EqualFold(d.o.Settings["controlled.shutdown.enable"], "false"))
		b.cancel()
	case devcontrol.Kill:
		b.kill()
	default:
		return nil, fmt.Errorf("%q is not an action; use stop, kill or start", action)
	}
	<-b.ended
	if !wasUp {
		return b, nil
	}
	return b, b.err
}

// isSettled reports whether each running broker knows which ones run, and has a controller and leaders among them.
func (d *devRun) isSettled() bool {
	for i := range d.brokers {
		b := d.brokers[i].Load()
		if !b.isUp() {
			continue
		}
		image := b.service.cache.Image()
		for other := range d.brokers {
			if image.HasBroker(cluster.BrokerID(other+1)) != d.brokers[other].Load().isUp() {
				return false
			}
		}
		if !image.HasBroker(image.Controller()) {
			return false
		}
		for t := range image.Topics() {
			for _, p := range t.Partitions {
				if p.Leader >= 0 && !image.HasBroker(p.Leader) {
					return false
				}
			}
		}
	}
	return true
}
