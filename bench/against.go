package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The speed of a virtual machine varies by more than the few percent between two versions of klamm. So both run at the
// same time, and take turns of a few milliseconds.
const turnsOfAPair = 100

// comparison holds milliseconds by figure: one value for each process of the earlier binary, and of the later one.
type comparison map[string][2][]float64

func (c comparison) add(figure string, side int, value float64) {
	both := c[figure]
	both[side] = append(both[side], value)
	c[figure] = both
}

// compare prints the times of two binaries of klamm, and their ratio.
func compare(ctx context.Context, work string, bins [2]string, pairs int) error {
	c := comparison{}
	for pair := range pairs {
		order := []int{pair % 2, 1 - pair%2}
		for _, side := range order {
			s, err := startWithRecord(ctx, work, bins[side])
			if err != nil {
				return err
			}
			c.add("start to first acknowledged record", side, ms(time.Since(s.began)))
			took, err := s.stop()
			if err != nil {
				return err
			}
			c.add("SIGTERM to exit", side, ms(took))
		}
		if err := c.takeTurns(ctx, work, bins, order, startSingle, trials()); err != nil {
			return err
		}
	}
	c.print()
	return nil
}

// print writes the medians of each figure, and the median of the ratios within the pairs.
func (c comparison) print() {
	fmt.Println("| | before, ms | after, ms | ratio | its 95 % interval |\n|---|--:|--:|--:|--:|")
	for _, figure := range slices.Sorted(maps.Keys(c)) {
		before, after := c[figure][0], c[figure][1]
		ratios := make([]float64, len(before))
		for i := range ratios {
			ratios[i] = after[i] / before[i]
		}
		slices.Sort(ratios)
		pairs := float64(len(ratios))
		outside := max(0, int(pairs/2-math.Sqrt(pairs))) // by the sign test
		fmt.Printf("| %s | %.4g | %.4g | %.3f | %.3f to %.3f |\n", figure, median(before), median(after), median(ratios), ratios[outside], ratios[len(ratios)-1-outside])
	}
}

func startWithRecord(ctx context.Context, work, bin string) (*server, error) {
	dir, err := os.MkdirTemp(work, "")
	if err != nil {
		return nil, err
	}
	s, err := klamm{bin: bin}.start(ctx, dir, "")
	if err != nil {
		return nil, err
	}
	if err := firstRecord(ctx, s.addr); err != nil {
		_, stopErr := s.stop()
		return nil, errors.Join(err, stopErr)
	}
	return s, nil
}

// starter starts brokers of a binary. It returns the address of the leader of the topic "first".
type starter func(ctx context.Context, work, bin string) (addr string, stop func() error, err error)

func startSingle(ctx context.Context, work, bin string) (string, func() error, error) {
	s, err := startWithRecord(ctx, work, bin)
	if err != nil {
		return "", nil, err
	}
	return s.addr, func() error {
		_, err := s.stop()
		return errors.Join(err, os.RemoveAll(s.data))
	}, nil
}

// takeTurns measures trials with new brokers of each binary.
func (c comparison) takeTurns(ctx context.Context, work string, bins [2]string, order []int, start starter, trials []trial) (err error) {
	var clients [2]*kgo.Client
	for _, side := range order {
		addr, stop, startErr := start(ctx, work, bins[side])
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, stop()) }()
		seeds := kgo.SeedBrokers(slices.Repeat([]string{addr}, 8)...)                                    // each seed has its own connections
		if clients[side], err = rawClient(addr, seeds, kgo.MaxVersions(kversion.V3_0_0())); err != nil { // Fetch has topic names
			return err
		}
		defer clients[side].Close()
	}
	for _, t := range trials {
		var times [2][]float64
		for turn := range 2 * turnsOfAPair {
			side := order[turn%2]
			took, err := t.takeTurn(ctx, clients[side])
			if err != nil {
				return err
			}
			times[side] = append(times[side], ms(took))
		}
		for side := range times {
			c.add(t.name, side, median(times[side]))
		}
	}
	return nil
}
