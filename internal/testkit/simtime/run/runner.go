package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// runner runs jobs, each in a process of its own.
type runner struct {
	*options
	binary string
	logs   string // the folder for logs, and for the output of failed jobs
	out    io.Writer
}

// result is the outcome of one process.
type result struct {
	job
	summary
	files  string // the path of its log and its output, without the extension
	output string
	err    error
}

// runAll runs the jobs and reports on them. It returns an error unless all have passed.
func (r *runner) runAll(ctx context.Context, jobs iter.Seq[job]) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	go r.startAll(ctx, jobs, results)
	rep := newReport(r.options, r.out)
	for res := range results {
		if ctx.Err() != nil {
			continue // it was killed
		}
		rep.add(res)
		if r.failfast && len(rep.failed) > 0 {
			cancel()
		}
	}
	if err := rep.finish(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (r *runner) startAll(ctx context.Context, jobs iter.Seq[job], results chan<- result) {
	defer close(results)
	var wg sync.WaitGroup
	defer wg.Wait()
	// The loop waits for a place after each start, so that it only takes a job when that can begin.
	places := make(chan struct{}, r.parallel)
	places <- struct{}{}
	for j := range jobs {
		for round := range r.repeat {
			if ctx.Err() != nil {
				return
			}
			wg.Go(func() {
				results <- r.runOne(ctx, j, round)
				<-places
			})
			places <- struct{}{}
		}
	}
}

func (r *runner) runOne(ctx context.Context, j job, round int) result {
	res := result{job: j, files: filepath.Join(r.logs, j.String())}
	if r.repeat > 1 {
		res.files += fmt.Sprint(".", round+1)
	}
	args := j.args()
	if r.pkg == wholePackage || r.pkg == membersPackage {
		args = append(args, "-whole.log="+res.files+".log")
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.binary, slices.Concat(args, r.testArgs)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // prints all stacks
	cmd.WaitDelay = 10 * time.Second
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	cmd.Env = append(cmd.Env, "TMPDIR="+filepath.Dir(r.binary)) // so that a process that panics leaves no files
	out, err := cmd.CombinedOutput()
	res.output, res.err = string(out), err
	res.summary = parseSummary(res.output)
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		res.err = fmt.Errorf("it has not ended after %v of real time", r.timeout)
	case err == nil && j.script == "" && res.trace == "":
		res.err = errors.New("it printed no line with its trace")
	}
	return res
}
