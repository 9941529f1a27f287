package main

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

const seedTest = "TestSeed"

// A job is a script, or else a seed.
type job struct {
	script string
	seed   uint64
}

func (j job) String() string {
	if j.script != "" {
		return j.script
	}
	return fmt.Sprint("seed-", j.seed)
}

// args returns the arguments that select the job in the test binary.
func (j job) args() []string {
	if j.script != "" {
		return []string{"-test.run=^" + j.script + "$"}
	}
	return []string{"-test.run=^" + seedTest + "$", fmt.Sprint("-whole.seed=", j.seed)}
}

// jobs yields the scripts, the given seeds, and then random seeds until the time is up.
func (o *options) jobs(scripts []string) iter.Seq[job] {
	return func(yield func(job) bool) {
		began := time.Now()
		for _, name := range scripts {
			if !yield(job{script: name}) {
				return
			}
		}
		for _, r := range o.seeds {
			for seed := r.first; seed <= r.last; seed++ {
				if !yield(job{seed: seed}) {
					return
				}
			}
		}
		for time.Since(began) < o.time {
			if !yield(job{seed: 1 + rand.Uint64N(1e9)}) {
				return
			}
		}
	}
}

type seedRange struct{ first, last uint64 }

func parseSeeds(list string) ([]seedRange, error) {
	var ranges []seedRange
	for part := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(from, 10, 63)
		last, errLast := strconv.ParseUint(to, 10, 63)
		if errFirst != nil || errLast != nil || first > last {
			return nil, fmt.Errorf("%q is neither a seed nor a range such as 1-40", part)
		}
		ranges = append(ranges, seedRange{first, last})
	}
	return ranges, nil
}

func listScripts(ctx context.Context, binary, pattern string) ([]string, error) {
	if pattern == "" {
		return nil, nil
	}
	cmd := exec.CommandContext(ctx, binary, "-test.list="+pattern)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("listing the scripts: %w", err)
	}
	names := slices.DeleteFunc(strings.Fields(string(out)), func(name string) bool {
		return name == seedTest || !strings.HasPrefix(name, "Test")
	})
	if len(names) == 0 {
		return nil, fmt.Errorf("no script matches %q", pattern)
	}
	return names, nil
}
