// Package main is `make whole`. It builds the test of whole clusters with an overlay of Go's runtime, and runs each
// seed and each script in a process of its own. See docs/internals/simulated-time.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

const (
	wholePackage   = "./internal/testkit/whole"
	membersPackage = "./internal/testkit/members"
)

type options struct {
	time, timeout        time.Duration
	seeds                []seedRange
	scripts              string
	repeat, parallel     int
	race, failfast       bool
	pkg, overlay, output string
	testArgs             []string
}

func main() {
	var o options
	flag.DurationVar(&o.time, "time", 0, "start new random seeds for this long")
	flag.Func("seeds", "run these `seeds`, such as 1-40 or 7,9", func(s string) (err error) {
		o.seeds, err = parseSeeds(s)
		return err
	})
	flag.StringVar(&o.scripts, "scripts", "", "run the tests that match this `regexp`, apart from TestSeed")
	flag.IntVar(&o.repeat, "repeat", 1, "run each this often, and fail if its traces differ")
	flag.IntVar(&o.parallel, "parallel", runtime.GOMAXPROCS(0), "the number of processes at once")
	flag.DurationVar(&o.timeout, "timeout", 10*time.Minute, "end a process with its stacks after this real time")
	flag.BoolVar(&o.race, "race", false, "build with the race detector")
	flag.BoolVar(&o.failfast, "failfast", false, "stop at the first failure")
	flag.StringVar(&o.pkg, "package", wholePackage, "the package to test")
	flag.StringVar(&o.overlay, "overlay", "", "a further overlay `file`, as for go build")
	flag.StringVar(&o.output, "o", "", "only write the test binary to this `file`")
	flag.Parse()
	o.testArgs = flag.Args()
	if err := run(&o); err != nil {
		fmt.Fprintln(os.Stderr, "whole:", err)
		os.Exit(1)
	}
}

func run(o *options) error {
	switch {
	case o.time <= 0 && o.seeds == nil && o.scripts == "" && o.output == "":
		return errors.New("nothing to do: give -time, -seeds, -scripts or -o")
	case o.repeat < 1 || o.parallel < 1 || o.timeout <= 0:
		return errors.New("-repeat, -parallel and -timeout must be positive")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "klamm-whole-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.output != "" {
		return build(ctx, o, dir, o.output)
	}
	r := &runner{options: o, binary: filepath.Join(dir, "whole.test"), out: os.Stdout}
	if err := build(ctx, o, dir, r.binary); err != nil {
		return err
	}
	scripts, err := listScripts(ctx, r.binary, o.scripts)
	if err != nil {
		return err
	}
	r.logs, err = os.MkdirTemp("", "klamm-whole-")
	if err != nil {
		return err
	}
	defer os.Remove(r.logs) // only if it is empty
	return r.runAll(ctx, o.jobs(scripts))
}
