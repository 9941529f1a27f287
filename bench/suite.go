//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"klamm/internal/base/wait"
)

// A suite is one table: loads that share a cluster of each system.
type suite struct {
	name      string
	layout    layout
	systems   []system
	rounds    int
	offPage   bool          // it only runs if it is named, and has no table on the page
	onRequest bool          // it only runs if it is named
	fresh     bool          // each turn has a new cluster
	warmUp    time.Duration // the most for each load; 0 for warmUpMax
	setUp     work
	loads     []load
}

// work does something with a cluster.
type work func(context.Context, *cluster) error

// A load adds figures to a cluster's results in each turn. The first one decides when the warm-up ends.
type load struct {
	name  string
	turn  work
	limit work // the turn of the machine's limit; nil for none
	short work // replaces the turn in the warm-up; nil if the turn is short enough
	cold  bool // it has no warm-up, because it restarts brokers, has that of an earlier load, or Kafka lacks it
}

const (
	turnTime      = time.Second // of loads that can go on for ever
	turnTimeout   = 15 * time.Minute
	warmUpMax     = 90 * time.Second
	warmUpOfThree = 3 * time.Minute // the compilers of three JVMs share the cores
)

// run returns the results so far, also after an error.
func (s suite) run(ctx context.Context, o options) (all []*results, err error) {
	var clusters []*cluster
	defer func() {
		for _, c := range clusters {
			c.remove()
		}
		syscall.Sync()
	}()
	for _, sys := range o.systemsOf(s) {
		c := newCluster(o, sys, s.layout)
		clusters, all = append(clusters, c), append(all, c.results)
		if s.fresh {
			continue
		}
		if err := c.start(ctx); err != nil {
			return all, err
		}
		if s.setUp == nil || sys.isLimit {
			continue
		}
		if err := c.do(ctx, s.setUp); err != nil {
			return all, err
		}
	}
	syscall.Sync()
	if o.rounds > 0 {
		s.rounds = o.rounds
	}
	for _, l := range s.loads {
		if !o.loads.MatchString(l.name) || ctx.Err() != nil {
			continue
		}
		if failed := s.measure(ctx, l, clusters); failed != nil {
			err = errors.Join(err, fmt.Errorf("load %s: %w", l.name, failed))
		}
	}
	return all, err
}

// measure warms the clusters up, and lets them take turns. Each round has the opposite order of the one before.
func (s suite) measure(ctx context.Context, l load, clusters []*cluster) error {
	order := slices.DeleteFunc(slices.Clone(clusters), func(c *cluster) bool { return c.isLimit && l.limit == nil })
	take := func(c *cluster) error {
		if s.fresh {
			defer c.remove()
			if err := c.start(ctx); err != nil {
				return err
			}
		}
		if c.isLimit {
			return c.do(ctx, l.limit)
		}
		return c.do(ctx, l.turn)
	}
	began := time.Now()
	for _, c := range order {
		if l.cold || s.fresh {
			break
		}
		practise := take
		if l.short != nil {
			practise = func(c *cluster) error { return c.do(ctx, l.short) }
		}
		if err := warmUp(c, cmp.Or(s.warmUp, warmUpMax), practise); err != nil {
			return err
		}
	}
	warmed := time.Since(began)
	for range s.rounds {
		for _, c := range order {
			settle(ctx, clusters...)
			if err := take(c); err != nil {
				return err
			}
		}
		slices.Reverse(order)
	}
	fmt.Printf("%s/%s took %.0f s, of which %.0f s to warm up\n", s.name, l.name, time.Since(began).Seconds(), warmed.Seconds())
	return nil
}

// warmUp repeats turns that do not count: one, or for Kafka as many as isWarm needs.
func warmUp(c *cluster, most time.Duration, take func(*cluster) error) error {
	counted := c.results
	defer func() { c.results = counted }()
	var turns []warmTurn
	for began := time.Now(); !isWarm(turns); {
		c.results = newResults(c.name)
		compiled, turnBegan := c.compilerCPU(), time.Now()
		if err := take(c); err != nil || c.release == "" || len(c.figures) == 0 {
			return err
		}
		f := c.figures[0]
		compiling := share(c.compilerCPU()-compiled, time.Since(turnBegan)) / float64(len(c.brokers))
		turns = append(turns, warmTurn{f.cost(median(c.values[f])), compiling})
		if c.opts.verbose {
			fmt.Printf("%s warms up: %s %s, compilers %.0f %%\n", c.name, number(median(c.values[f])), f.unit, 100*compiling)
		}
		if time.Since(began) > most && !isWarm(turns) {
			counted.warming = append(counted.warming, c.figures...)
			break
		}
	}
	return nil
}

// warmTurn has the cost of a turn, and the share of a core that the compilers of one broker used in it.
type warmTurn struct{ cost, compiling float64 }

const warmWindow = 3

// isWarm reports whether the cost has stopped falling. That alone is not enough, because it also stands still while
// the compilers work on a large method.
func isWarm(turns []warmTurn) bool {
	return !isFalling(turns) && lastMedian(turns, func(t warmTurn) float64 { return t.compiling }) < 0.1
}

func isFalling(turns []warmTurn) bool {
	cost := func(t warmTurn) float64 { return t.cost }
	return len(turns) < 2*warmWindow || lastMedian(turns, cost) < 0.97*lastMedian(turns[:len(turns)-warmWindow], cost)
}

func lastMedian(turns []warmTurn, of func(warmTurn) float64) float64 {
	var values []float64
	for _, t := range turns[len(turns)-warmWindow:] {
		values = append(values, of(t))
	}
	return median(values)
}

// settle waits until the clusters have finished the work of earlier turns. It gives up on those that are never idle.
func settle(ctx context.Context, clusters ...*cluster) {
	const look = 50 * time.Millisecond
	used := func() (sum time.Duration) {
		for _, c := range clusters {
			sum += c.totalCPU()
		}
		return sum
	}
	for range 3 * time.Second / look {
		before := used()
		if !wait.Sleep(ctx, look) || used()-before < look/5 {
			return
		}
	}
}

// await polls until done reports true or fails.
func await(ctx context.Context, every time.Duration, done func() (bool, error)) error {
	for {
		if is, err := done(); is || err != nil {
			return err
		}
		if !wait.Sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
}
