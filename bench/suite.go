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
	slowDisk  bool          // see slow_disk.go
	warmUp    time.Duration // the most for each load; 0 for warmUpMax
	setUp     work
	loads     []load
	table     func([]*results) string // nil for the usual one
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
	long  bool // it has one turn, whatever the suite's number
	syncs syncing
}

// syncing says which settings of flush.messages a load compares.
type syncing int

const (
	eitherWay syncing = iota // klamm's default with Kafka's, and with Kafka that syncs
	defaults                 // only the two defaults
	noSyncs                  // klamm without syncs with Kafka's default
)

// withOneTurn returns a load that is long.
func (l load) withOneTurn() load {
	l.long = true
	return l
}

// withoutSyncs returns a load in which klamm does the same work as Kafka's default.
func (l load) withoutSyncs() load {
	l.syncs = noSyncs
	return l
}

// turnTime is for loads that can go on for ever.
var turnTime = time.Second

const (
	turnTimeout   = 15 * time.Minute
	warmUpMax     = time.Minute
	warmUpOfThree = 2 * time.Minute // the compilers of three JVMs share the cores
)

// run returns the results so far, also after an error.
func (s suite) run(ctx context.Context, o options) (all []*results, err error) {
	if !s.slowDisk {
		return s.runLoads(ctx, o)
	}
	err = withSlowDisk(ctx, o.dir, func(mounted string) (err error) {
		o.dataDir = mounted
		all, err = s.runLoads(ctx, o)
		return err
	})
	return all, err
}

func (s suite) runLoads(ctx context.Context, o options) (all []*results, err error) {
	columns := columnsOf(o, s)
	var clusters []*cluster
	for _, col := range columns {
		all = append(all, col.results)
		if !col.isGuest() {
			clusters = append(clusters, col.on)
		}
	}
	defer func() {
		for _, c := range clusters {
			c.remove()
		}
		syscall.Sync()
	}()
	for _, c := range clusters {
		if s.fresh {
			break
		}
		if err := c.start(ctx); err != nil {
			return all, err
		}
		if s.setUp == nil || c.isLimit {
			continue
		}
		if err := c.do(ctx, s.setUp); err != nil {
			return all, err
		}
	}
	s.warmUp = cmp.Or(o.warmUp, s.warmUp, warmUpMax)
	for _, l := range s.loads {
		if !o.loads.MatchString(l.name) || ctx.Err() != nil {
			continue
		}
		order := slices.DeleteFunc(slices.Clone(columns), func(col column) bool { return !col.has(l) })
		if failed := s.measure(ctx, l, cmp.Or(o.rounds, s.roundsOf(l)), order, clusters); failed != nil {
			err = errors.Join(err, fmt.Errorf("load %s: %w", l.name, failed))
		}
	}
	return all, err
}

func (s suite) roundsOf(l load) int {
	if l.long {
		return 1
	}
	return s.rounds
}

// measure warms the columns up, and lets them take turns. Each round has the opposite order of the one before.
func (s suite) measure(ctx context.Context, l load, rounds int, order []column, clusters []*cluster) error {
	take := func(col column, name string) error {
		if s.fresh {
			defer col.on.remove()
			if err := col.on.start(ctx); err != nil {
				return err
			}
		}
		col.on.turnName = name
		defer func() { col.on.turnName = "" }()
		return col.take(ctx, l, col.results)
	}
	began := time.Now()
	// A guest comes before its host, whose warm-up then includes the compilation of the code that syncs.
	for _, guests := range []bool{true, false} {
		for _, col := range order {
			if l.cold || s.fresh || col.isGuest() != guests {
				continue
			}
			if err := col.warmUp(ctx, l, s.warmUp); err != nil {
				return err
			}
		}
	}
	warmed := time.Since(began)
	for _, col := range order {
		if col.isGuest() {
			col.results.warming = col.host.warming
		}
	}
	for round := range rounds {
		for _, col := range order {
			settle(ctx, clusters...)
			if err := take(col, fmt.Sprint(s.name, "-", l.name, "-", round+1)); err != nil {
				return err
			}
		}
		slices.Reverse(order)
	}
	fmt.Printf("%s/%s took %.0f s, of which %.0f s to warm up\n", s.name, l.name, time.Since(began).Seconds(),
		warmed.Seconds())
	return nil
}

// warmUp repeats turns that do not count: one, or for Kafka's brokers as many as isWarm needs.
func (col column) warmUp(ctx context.Context, l load, most time.Duration) error {
	if l.short != nil {
		l.turn, l.limit = l.short, l.short
	} else if l.long && col.isGuest() { // earlier loads have warmed its syncs up
		return nil
	}
	defer func(counted time.Duration) { turnTime = counted }(turnTime)
	turnTime = min(turnTime, time.Second)
	c := col.on
	var turns []warmTurn
	for began := time.Now(); !isWarm(turns); {
		r := newResults(col.name)
		compiled, turnBegan := c.compilerCPU(), time.Now()
		if err := col.take(ctx, l, r); err != nil || col.release == "" || col.isGuest() || len(r.figures) == 0 {
			return err
		}
		f := r.figures[0]
		value := median(r.values[f])
		compiling := share(c.compilerCPU()-compiled, time.Since(turnBegan)) / float64(len(c.brokers))
		turns = append(turns, warmTurn{f.cost(value), compiling})
		if c.opts.verbose {
			fmt.Printf("%s warms up: %s %s, compilers %.0f %%\n", col.name, number(value), f.unit, 100*compiling)
		}
		if time.Since(began) > most && !isWarm(turns) {
			col.results.warming = append(col.results.warming, r.figures...)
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
