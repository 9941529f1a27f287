package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"
)

// renewalPeriod bounds the random pause before a kill. It is longer than the time between two renewals of a broker's
// session, because the time until the session expires depends on the moment of the kill between them.
const renewalPeriod = 2 * time.Second

// filledTrio is a cluster in which each broker leads 1,000 partitions.
type filledTrio struct {
	*trio
	topics []string
}

// move is a way to take a broker out of a cluster. It starts the broker again.
type move struct {
	name string
	take func(ctx context.Context, t filledTrio, c *column) error
}

var comparedMoves = []move{
	{"moves-controller", func(ctx context.Context, t filledTrio, c *column) error {
		time.Sleep(rand.N(renewalPeriod))
		return t.kill(ctx, c, t.topics, true, controllerFigures)
	}},
	{"moves-kill", func(ctx context.Context, t filledTrio, c *column) error {
		time.Sleep(rand.N(renewalPeriod))
		return t.kill(ctx, c, t.topics, false, brokerFigures)
	}},
	{"moves-shutdown", func(ctx context.Context, t filledTrio, c *column) error {
		return t.shutDown(ctx, c, t.topics, shutdownFigures)
	}},
}

// compareMoves prints the times of failovers and controlled shutdowns for two binaries of klamm, and their ratio. Each
// binary has a cluster of its own, and the clusters take turns.
func compareMoves(ctx context.Context, o options, work string) (err error) {
	var trios [2]filledTrio
	for side, s := range []klammCluster{{bin: o.against}, clusterSystems(o)[0].(klammCluster)} {
		trios[side], err = startFilled(ctx, work, s)
		if t := trios[side].trio; t != nil {
			defer func() { err = errors.Join(err, t.close()) }()
		}
		if err != nil {
			return err
		}
	}
	columns := [2]*column{newColumn("before"), newColumn("after")}
	for pair := range o.pairs {
		for _, side := range []int{pair % 2, 1 - pair%2} {
			if err := trios[side].takeMoves(ctx, o.steps, columns[side]); err != nil {
				return fmt.Errorf("%s: %w", columns[side].name, err)
			}
		}
	}
	c := comparison{}
	for figure, before := range columns[0].values {
		c[figure] = [2][]float64{before, columns[1].values[figure]}
	}
	c.print()
	return nil
}

// startFilled starts a cluster and fills it. The caller must close the trio, even after an error.
func startFilled(ctx context.Context, work string, s clusterSystem) (t filledTrio, err error) {
	dir, err := os.MkdirTemp(work, "")
	if err != nil {
		return t, err
	}
	if t.trio, err = s.startCluster(ctx, dir); err != nil {
		return t, err
	}
	if err = t.open(); err == nil {
		err = t.firstTopic(ctx)
	}
	if err == nil {
		t.topics, err = t.fill(ctx, movedTopics, movedPartitions, movedTopics)
	}
	t.settle(ctx)
	return t, err
}

// takeMoves takes each listed move once, and leaves the cluster idle.
func (t filledTrio) takeMoves(ctx context.Context, steps string, c *column) error {
	ctx, cancel := context.WithTimeout(ctx, clusterStepTimeout)
	defer cancel()
	for _, m := range comparedMoves {
		if !stepListed(steps, m.name) {
			continue
		}
		if err := m.take(ctx, t, c); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		if err := t.ready(ctx, t.topics); err != nil {
			return err
		}
		t.settle(ctx)
	}
	return nil
}
