//go:build linux

// Command bench measures klamm beside Apache Kafka, and writes the tables of docs/reference/benchmarks.md, which
// describes the method. It needs root on Linux, iproute2, FUSE, e2fsprogs, kcat, GNU time, Java and Maven, and runs in
// the root of the repository.
//
//	go run ./bench -page                        all suites of the page
//	go run ./bench -suites records -loads tls   the loads of one suite whose names match
//	go run ./bench -only klamm -profile DIR     with a CPU profile of each turn
//	go run ./bench -only klamm -with OLD        another binary of klamm in place of Kafka
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// suites are in the order of the page.
var suites = []suite{recordSuite, slowSuite, consumeSuite, lastingSuite, replicatedSuite, secureSuite, linkSuite,
	startSuite, controlSuite, sizeSuite, handoverSuite, largeSuite, backupSuite, toolSuite, perfTestSuite,
	zooKeeperSuite, coordinatorSuite}

type options struct {
	suites, only   string
	loads          regexp.Regexp
	rounds         int
	sizes          []byteSize
	turn, warmUp   time.Duration
	profile        string
	bin, with      string
	args, dir      string
	dataDir        string // of the clusters; "" for dir
	page, keepData bool
	verbose        bool
}

func parseOptions() (o options) {
	var names []string
	for _, s := range suites {
		names = append(names, s.name)
	}
	flag.StringVar(&o.suites, "suites", "", "run only these, with commas: "+strings.Join(names, ", "))
	flag.TextVar(&o.loads, "loads", regexp.MustCompile(""), "run only the loads whose names match this `expression`")
	flag.StringVar(&o.only, "only", "", "measure only these systems, with commas, such as klamm,kafka-4.4")
	flag.IntVar(&o.rounds, "rounds", 0, "turns of each system, in place of the suite's number")
	o.sizes = pageSizes
	flag.Func("sizes", "the inputs of the suite tools in `megabytes`, with commas", func(list string) (err error) {
		o.sizes, err = parseSizes(list)
		return err
	})
	flag.DurationVar(&o.turn, "turn", 0, "the length of a short turn, in place of a second")
	flag.DurationVar(&o.warmUp, "warm", 0, "the longest warm-up of Kafka for a load, in place of the suite's")
	flag.StringVar(&o.profile, "profile", "", "write a CPU profile of each turn of klamm to this `directory`")
	flag.StringVar(&o.bin, "bin", "", "measure this binary of klamm instead of building one")
	flag.StringVar(&o.with, "with", "", "measure these binaries of klamm as more systems, with commas")
	flag.StringVar(&o.args, "args", "", "more arguments of klamm serve, with %d for the broker's id")
	flag.StringVar(&o.dir, "dir", "/var/tmp", "the `directory` for data, which must be on a disk")
	flag.BoolVar(&o.page, "page", false, "write the tables to "+pagePath)
	flag.BoolVar(&o.keepData, "keep", false, "keep the data and the logs")
	flag.BoolVar(&o.verbose, "v", false, "print each turn of a warm-up, and each second of a lasting load")
	flag.Parse()
	return o
}

// roleVariable selects the job of a process that the benchmark starts from its own binary.
const roleVariable = "BENCH_ROLE"

func main() {
	var err error
	switch role := os.Getenv(roleVariable); role {
	case "link":
		err = serveLink()
	case "disk":
		err = serveImage(os.Args[1])
	case "limit":
		err = serveLimit(os.Args[1], os.Args[2], os.Args[3])
	default:
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		if role == "measure" {
			err = measure(ctx, parseOptions())
		} else {
			err = prepare(ctx, parseOptions())
		}
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (o options) chosenSuites() []suite {
	return slices.DeleteFunc(slices.Clone(suites), func(s suite) bool {
		return !listed(o.suites, s.name) && (o.suites != "" || s.offPage || s.onRequest) ||
			len(o.systemsOf(s)) == 0 ||
			!slices.ContainsFunc(s.loads, func(l load) bool { return o.loads.MatchString(l.name) })
	})
}

func listed(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

// prepare builds and downloads the systems, and then measures them in a network of their own.
func prepare(ctx context.Context, o options) error {
	if len(o.chosenSuites()) == 0 {
		return errors.New("-suites, -loads and -only leave nothing to measure")
	}
	if o.page && (o.only+o.with+o.args+o.profile+o.loads.String() != "" || o.rounds > 0 || o.turn+o.warmUp > 0 ||
		!slices.Equal(o.sizes, pageSizes)) {
		return errors.New("-page takes whole suites: leave out -only, -with, -args, -profile, -loads, -rounds, " +
			"-sizes, -turn and -warm")
	}
	if o.profile != "" {
		if err := os.MkdirAll(o.profile, 0o755); err != nil {
			return err
		}
	}
	work, err := os.MkdirTemp(o.dir, "klamm-bench")
	if err != nil {
		return err
	}
	if !o.keepData {
		defer os.RemoveAll(work)
	}
	spreadBelow(work)
	o.dir = work
	if err := errors.Join(install(ctx, &o), writeCertificates(work)); err != nil {
		return err
	}
	return runIsolated(ctx, append(os.Args[1:], "-dir", work, "-bin", o.bin))
}

func measure(ctx context.Context, o options) error {
	link, err := startNetwork(ctx, o.dir)
	if err != nil {
		return err
	}
	defer link.Kill()
	turnTime = cmp.Or(o.turn, turnTime)
	began := time.Now()
	var failed error
	for _, s := range o.chosenSuites() {
		watch := watchMachine(ctx, link.Pid())
		if err := watch.verdict(); err != nil && o.page {
			return fmt.Errorf("%w; the tables from %s on are not written", err, s.name)
		}
		results, err := s.run(ctx, o)
		format := table
		if s.table != nil {
			format = s.table
		}
		fmt.Printf("\n%s, after %v\n\n%s\n", s.name, time.Since(began).Round(time.Second), format(results))
		if err != nil {
			fmt.Println(s.name, "has failed:", err)
			failed = errors.Join(failed, fmt.Errorf("suite %s: %w", s.name, err))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		watch.end()
		busy := watch.verdict()
		if busy != nil && o.page {
			return fmt.Errorf("%w; the tables from %s on are not written", busy, s.name)
		}
		if busy != nil {
			fmt.Printf("Do not trust these figures: %v.\n", busy)
		}
		if o.page && !s.offPage && err == nil {
			text := format(results) + "\n" + describeMachine(o.bin)
			failed = errors.Join(failed, writePage(s.name, text), writePlot(s.name, results))
		}
	}
	return failed
}
