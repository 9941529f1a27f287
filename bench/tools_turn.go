//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const kcat = "kcat"

// A toolTurn runs commands for one input, and checks that each has handled all records.
type toolTurn struct {
	*cluster
	orders
	ctx   context.Context
	files string // a directory that ends with the turn
	label string // of the input; "" for its size
}

func (c *cluster) toolTurn(ctx context.Context, size byteSize, turn func(*toolTurn) error) (err error) {
	t := &toolTurn{cluster: c, ctx: ctx}
	if t.orders, err = sharedOrders(c.opts.dir, size); err != nil {
		return err
	}
	if t.files, err = os.MkdirTemp(c.dir, "turn"); err != nil {
		return err
	}
	return errors.Join(turn(t), os.RemoveAll(t.files))
}

func (t *toolTurn) scratch(name string) string { return filepath.Join(t.files, name) }

func (t *toolTurn) klamm(args ...string) []string {
	return append([]string{t.bin, "-b", t.brokers[0].addr}, args...)
}

// kcat returns nil if -only leaves it out.
func (t *toolTurn) kcat(args ...string) []string {
	if t.opts.only != "" && !listed(t.opts.only, kcat) {
		return nil
	}
	return append([]string{kcat, "-b", t.brokers[0].addr}, args...)
}

// addSchema returns the id of a schema. The extension of the file names its format.
func (t *toolTurn) addSchema(subject, file, schema string, options ...string) (id int, _ error) {
	if err := writeLines(t.scratch(file), schema); err != nil {
		return 0, err
	}
	out, err := output(t.ctx, append(t.klamm("schema", "add", subject, t.scratch(file), "-o", "json"), options...)...)
	if err != nil {
		return 0, err
	}
	var added struct{ ID int }
	err = json.Unmarshal([]byte(out), &added)
	return added.ID, err
}

// stored returns a topic with the lines of the input, which all turns share.
func (t *toolTurn) stored() (topic string, _ error) {
	topic = "orders-" + strings.ReplaceAll(t.size.String(), " ", "")
	return topic, t.once(topic, func() error {
		if err := t.create(t.ctx, topicSpec{partitions: partitions}, topic); err != nil {
			return err
		}
		_, err := t.run(t.file, "", t.klamm("produce", topic))
		return err
	})
}

func (t *toolTurn) withEmptyTopic(partitions int, use func(topic string) error) error {
	topic := t.newName()
	if err := t.create(t.ctx, topicSpec{partitions: partitions}, topic); err != nil {
		return err
	}
	return errors.Join(use(topic), t.purge(t.ctx, topic))
}

// write times a command that writes all records to a new topic. input may be "".
func (t *toolTurn) write(row, input string, command func(topic string) []string) error {
	return t.withEmptyTopic(partitions, func(topic string) error { return t.writeTo(topic, row, input, command(topic)) })
}

func (t *toolTurn) writeTo(topic, row, input string, command []string) error {
	if command == nil {
		return nil
	}
	run, err := t.run(input, "", command)
	if err != nil {
		return err
	}
	ends, err := kadm.NewClient(t.admin()).ListEndOffsets(t.ctx, topic)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return err
	}
	run.records = 0
	ends.Each(func(end kadm.ListedOffset) { run.records += int(end.Offset) })
	return t.count(row, command, run, t.all)
}

// read times a command that prints some records into a pipe.
func (t *toolTurn) read(row string, records int, command []string) error {
	return t.readInto("", row, records, command)
}

// readInto also saves the output, unless file is "".
func (t *toolTurn) readInto(file, row string, records int, command []string) error {
	if command == nil {
		return nil
	}
	run, err := t.run("", file, command)
	if err != nil {
		return err
	}
	return t.count(row, command, run, records)
}

func (t *toolTurn) count(row string, command []string, run toolRun, records int) error {
	if run.records != records {
		return fmt.Errorf("%s has handled %d records instead of %d", strings.Join(command, " "), run.records, records)
	}
	tool := ""
	if command[0] == kcat {
		tool = kcat
	}
	for i, value := range []float64{run.took.Seconds(), run.cpu.Seconds(), run.mebibytes} {
		t.add(row+", "+cmp.Or(t.label, t.size.String()), tool+toolUnits[i], value)
	}
	return nil
}

// toolRun is what a command has used, and the records in its output.
type toolRun struct {
	took, cpu time.Duration
	mebibytes float64
	records   int
}

// run runs a command with a file as its input, and saves its output in another. Each may be "". The peak RSS is from
// GNU time, because Linux would count that of the benchmark for its own children.
func (t *toolTurn) run(input, saved string, command []string) (run toolRun, _ error) {
	peak := t.scratch("peak")
	cmd := exec.CommandContext(t.ctx, "time", append([]string{"-f", "%M", "-o", peak}, command...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	var errs strings.Builder
	printed := &wordCounter{word: []byte(inEachOrder)}
	cmd.Stdout, cmd.Stderr = printed, &errs
	if input != "" {
		f, err := os.Open(input)
		if err != nil {
			return run, err
		}
		defer f.Close()
		cmd.Stdin = f
	}
	if saved != "" {
		f, err := os.Create(saved)
		if err != nil {
			return run, err
		}
		defer f.Close()
		cmd.Stdout = io.MultiWriter(printed, f)
	}
	settle(t.ctx, t.cluster)
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return run, fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, &errs)
	}
	return toolRun{took: time.Since(began), cpu: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(),
		mebibytes: float64(numberAt(readText(peak), 0)) / 1024, records: printed.n}, nil
}

// wordCounter counts a word in a stream, also across its writes.
type wordCounter struct {
	word, rest []byte // rest is too short for the word
	n          int
}

func (w *wordCounter) Write(p []byte) (int, error) {
	keep := len(w.word) - 1
	joint := append(w.rest, p[:min(len(p), keep)]...)
	w.n += bytes.Count(joint, w.word) + bytes.Count(p, w.word)
	if len(p) > keep {
		joint = p
	}
	w.rest = append(w.rest[:0], joint[max(len(joint)-keep, 0):]...)
	return len(p), nil
}
