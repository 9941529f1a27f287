package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
)

// report prints failures as they come, and the totals at the end. The repeats of a job count once.
type report struct {
	*options
	out   io.Writer
	began time.Time

	traces   map[job]string // of each job's first run
	diverged map[job]bool
	nscripts int
	total    summary
	paths    pathCounts
	failed   []string
}

func newReport(o *options, out io.Writer) *report {
	return &report{options: o, out: out, began: time.Now(), traces: map[job]string{}, diverged: map[job]bool{},
		paths: pathCounts{}}
}

func (r *report) add(res result) {
	first, repeated := r.traces[res.job]
	if !repeated {
		r.count(res)
	}
	switch {
	case repeated && res.trace != first && !r.diverged[res.job]:
		r.diverged[res.job] = true
		res.err = fmt.Errorf("it does not replay: one run has the trace %q, and another %q", first, res.trace)
		r.fail(res)
	case res.err != nil && !slices.Contains(r.failed, res.String()):
		r.fail(res)
	case res.err == nil && slices.Contains(r.testArgs, "-test.v"):
		fmt.Fprint(r.out, withoutPaths(res.output))
		r.nameLog(res)
	}
}

func (r *report) count(res result) {
	r.traces[res.job] = res.trace
	if res.script != "" {
		r.nscripts++
	}
	r.total.simulated += res.simulated
	r.total.operations += res.operations
	r.total.faults += res.faults
	r.paths.add(res)
}

func (r *report) fail(res result) {
	if !slices.Contains(r.failed, res.String()) {
		r.failed = append(r.failed, res.String())
	}
	fmt.Fprintf(r.out, "FAIL %v: %v\n%s\n", res.job, res.err, shorten(withoutPaths(res.output)))
	if err := os.WriteFile(res.files+".out", []byte(res.output), 0o600); err != nil {
		fmt.Fprintf(r.out, "  output: not kept: %v\n", err)
	} else {
		fmt.Fprintf(r.out, "  output: %s.out\n", res.files)
	}
	r.nameLog(res)
	fmt.Fprintf(r.out, "  replay: %s\n\n", r.replayCommand(res.job))
}

func (r *report) nameLog(res result) {
	if _, err := os.Stat(res.files + ".log"); err == nil {
		fmt.Fprintf(r.out, "  log:    %s.log\n", res.files)
	}
}

// finish prints the totals, and returns an error that names the failed jobs. CI's set, which is all scripts and at
// least fixedSeeds seeds, must also reach each rare path.
func (r *report) finish() error {
	r.paths.print(r.out)
	fmt.Fprintf(r.out, "whole: %d seeds and %d scripts in %v: %v simulated, %d operations, %d faults\n",
		len(r.traces)-r.nscripts, r.nscripts, time.Since(r.began).Round(time.Second),
		r.total.simulated.Round(time.Second), r.total.operations, r.total.faults)
	if len(r.failed) > 0 {
		return fmt.Errorf("%d failed: %s", len(r.failed), strings.Join(r.failed, " "))
	}
	hasFixedSet := r.scripts == "." && len(r.traces)-r.nscripts >= fixedSeeds
	if unreached := r.paths.unreached(); hasFixedSet && len(unreached) > 0 {
		return fmt.Errorf("no run has reached these rare paths; write a script for each, or correct its message in "+
			"paths_test.go: %s", strings.Join(unreached, "; "))
	}
	return nil
}

// replayCommand returns the command that runs j again in the same kind of build.
func (o *options) replayCommand(j job) string {
	kind, value := "seeds", fmt.Sprint(j.seed)
	if j.script != "" {
		kind, value = "scripts", j.script
	}
	var build []string
	if o.race {
		build = append(build, "-race")
	}
	if o.overlay != "" {
		build = append(build, "-overlay", o.overlay)
	}
	if o.pkg != wholePackage {
		build = append(build, "-package", o.pkg)
	}
	if build != nil {
		words := slices.Concat([]string{"go", "run", "./internal/testkit/simtime/run", "-" + kind, value}, build)
		if len(o.testArgs) > 0 {
			words = append(append(words, "--"), o.testArgs...)
		}
		return quoted(words)
	}
	command := "make whole " + strings.ToUpper(kind) + "=" + value
	if len(o.testArgs) > 0 {
		command += " FLAGS=" + shell.Word(quoted(o.testArgs))
	}
	return command
}

func quoted(words []string) string {
	out := make([]string, len(words))
	for i, word := range words {
		out[i] = shell.Word(word)
	}
	return strings.Join(out, " ")
}
