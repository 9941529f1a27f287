package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func reassignCommands() []Command {
	return []Command{
		{Path: "reassign plan", Args: "[TOPIC...]", Max: -1, Short: "Plan a reassignment: empty a broker, change the replication factor, or spread replicas evenly",
			Long:    "The plan is written to the standard output, in the format of Kafka's kafka-reassign-partitions.sh, and a summary to the standard error. reassign start carries it out.",
			Example: "klamm reassign plan --without 5 > plan.json", Complete: topicNames, Single: true, Run: planReassignment,
			Flags: func(f *pflag.FlagSet) {
				f.Int32Slice("without", nil, "brokers to empty")
				f.IntP("replication-factor", "r", 0, "replicas of each partition (default: as now)")
				alias(f, "replication-factor", "replicas", "copies")
			}},
		{Path: "reassign start", Args: "FILE", Min: 1, Max: 1, Short: "Start the reassignments of a plan; - reads it from the input", Example: "klamm reassign start plan.json", Changes: true, Run: startReassignment,
			Flags: func(f *pflag.FlagSet) {
				f.String("save", "", "write a plan that undoes the reassignments to this file")
				f.String("throttle", "off", "bytes a second that each broker copies, such as 20MB")
			}},
		{Path: "reassign status", Short: "Show running reassignments", Example: "klamm reassign status --watch", Run: reassignmentStatus},
		{Path: "reassign cancel", Args: "[TOPIC]", Max: 1, Short: "Cancel running reassignments", Example: "klamm reassign cancel", Changes: true, Complete: topicNames, Run: cancelReassignment},
		{Path: "reassign throttle", Args: "RATE", Min: 1, Max: 1, Short: "Limit how many bytes a second each broker copies for running reassignments; off removes all throttles",
			Example: "klamm reassign throttle 20MB", Changes: true, Run: throttleReassignment},
	}
}

func cancelReassignment(in *input) (*result, error) {
	topic := ""
	if len(in.args) > 0 {
		topic = in.args[0]
	}
	moving, err := in.client.Reassignments(in)
	if err != nil {
		return nil, err
	}
	moving = slices.DeleteFunc(moving, func(m ops.Reassignment) bool { return topic != "" && m.Topic != topic })
	if len(moving) == 0 && topic != "" {
		if _, err := in.client.TopicID(in, topic); err != nil {
			return nil, err
		}
	}
	if in.dryRun {
		return &result{data: moving, tail: []string{fmt.Sprintf("Would cancel the reassignments of %s. Nothing has changed.", klammapi.Plural(len(moving), "partition"))}}, nil
	}
	n, err := in.client.CancelReassignments(in, topic)
	return done(said(n, "Cancelled the reassignments of %s.", klammapi.Plural(n, "partition")), err)
}

func throttleReassignment(in *input) (*result, error) {
	rate, err := ops.ParseRate(in.args[0])
	if err != nil {
		return nil, err
	}
	if rate == 0 {
		if in.dryRun {
			return said("off", "Would remove all throttles. Nothing has changed."), nil
		}
		return done(said("off", "Removed all throttles."), in.client.EndThrottle(in))
	}
	if in.dryRun {
		return said(rate, "Would let each broker copy at most %s/s for running reassignments. Nothing has changed.", klammapi.Bytes(rate)), nil
	}
	return done(said(rate, "Each broker copies at most %s/s. When the reassignments have ended: klamm reassign throttle off", klammapi.Bytes(rate)), in.client.ThrottleMoves(in, rate))
}

func reassignmentStatus(in *input) (*result, error) {
	moving, err := in.client.Reassignments(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: moving}
	if len(moving) == 0 {
		r.head = []string{"No reassignment is running."}
		return r, nil
	}
	r.head = []string{in.progressOfMoves(moving)}
	return r, nil
}

func (in *input) progressOfMoves(moving []ops.Reassignment) string {
	var left, all klammapi.Bytes
	for _, m := range moving {
		left, all = left+max(m.Left, 0), all+max(m.Bytes, 0)
	}
	return in.pace.line(len(moving), left, all, in.Now()) + awaited(moving)
}

// pace measures the speed of the moves between repetitions of --watch.
type pace struct {
	began       time.Time      // time of the first measurement
	partitions  int            // number of moving partitions at that time
	left        klammapi.Bytes // bytes left at that time
	largestLeft klammapi.Bytes
}

const barWidth = 20

// line returns the progress. After the first measurement it also has the remaining time at the present speed.
func (p *pace) line(partitions int, left, all klammapi.Bytes, now time.Time) string {
	if p.began.IsZero() {
		p.began, p.partitions, p.left = now, partitions, left
	}
	p.partitions = max(p.partitions, partitions)
	p.largestLeft = max(p.largestLeft, all)
	text := klammapi.Plural(partitions, "partition") + " moving"
	if done := p.partitions - partitions; done > 0 {
		text = fmt.Sprintf("%d of %s moved", done, klammapi.Plural(p.partitions, "partition"))
	}
	if p.largestLeft > 0 {
		full := int(barWidth * (p.largestLeft - left) / p.largestLeft)
		text += "  " + strings.Repeat("━", full) + strings.Repeat("─", barWidth-full)
	}
	text += fmt.Sprintf("  %s left", left)
	took, copied := now.Sub(p.began), p.left-left
	if took > 0 && copied > 0 && left > 0 {
		text += ", " + klammapi.Duration(time.Duration(float64(took)*float64(left)/float64(copied)).Round(time.Second))
	}
	return text
}

func planReassignment(in *input) (*result, error) {
	without, err := in.flags.GetInt32Slice("without")
	if err != nil {
		return nil, err
	}
	plan, err := in.client.MakePlan(in, ops.Target{Topics: in.args, Without: without, Copies: in.num("replication-factor")})
	if err != nil {
		return nil, err
	}
	if len(plan.Partitions) == 0 {
		in.note("No partition has to move.")
		return nil, nil
	}
	bytes := plan.Bytes()
	if in.Terminal && in.output == "table" {
		if err := in.Print(&result{data: plan, rows: plan.Partitions}); err != nil {
			return nil, err
		}
		fmt.Fprintln(in.Stdout)
		return &result{data: plan, rows: plan.Shares, tail: []string{fmt.Sprintf("Copies %s.%s Nothing has changed. Write the plan to a file with > plan.json, then: klamm reassign start plan.json", bytes, estimate(bytes))}}, nil
	}
	asJSON := *in
	asJSON.output = "json"
	if err := asJSON.Print(&result{data: plan}); err != nil {
		return nil, err
	}
	shares := *in
	shares.Stdout, shares.output = in.Stderr, "table"
	if err := shares.Print(&result{data: plan.Shares}); err != nil {
		return nil, err
	}
	in.note("Moves %s, copies %s.%s Nothing has changed. Next: klamm reassign start FILE", klammapi.Plural(len(plan.Partitions), "partition"), bytes, estimate(bytes))
	return nil, nil
}

// assumedSpeed is the number of bytes a second with which a plan estimates its duration.
const assumedSpeed klammapi.Bytes = 100e6

// estimate returns a sentence with a leading space about the time to copy some bytes, or "" for less than a second.
func estimate(bytes klammapi.Bytes) string {
	takes := time.Duration(bytes/assumedSpeed) * time.Second
	if takes <= 0 {
		return ""
	}
	for _, unit := range []time.Duration{time.Minute, time.Hour} {
		if takes >= 2*unit {
			takes = takes.Round(unit)
		}
	}
	return fmt.Sprintf(" Takes about %s at %s/s.", klammapi.Duration(takes), assumedSpeed)
}

func startReassignment(in *input) (*result, error) {
	rate, err := ops.ParseRate(in.str("throttle"))
	if err != nil {
		return nil, err
	}
	var text []byte
	if in.args[0] == "-" {
		text, err = io.ReadAll(in.reader)
	} else {
		text, err = os.ReadFile(in.args[0])
	}
	if err != nil {
		return nil, err
	}
	plan, err := ops.ParsePlan(strings.TrimPrefix(in.args[0], "-"), text)
	if err != nil {
		return nil, err
	}
	// The whole plan is sent, because an entry with the present copies can replace a running move.
	effect := ops.Plan{Version: plan.Version, Partitions: slices.Clone(plan.Partitions)}
	if err := in.client.CheckPlan(in, &effect); err != nil {
		return nil, err
	}
	if retired, _ := in.client.OntoRetired(in, &effect); len(retired) > 0 { // the doctor reports such replicas, too
		in.note("%s", change.OntoRetired(retired))
	}
	if in.dryRun {
		return &result{data: plan, rows: effect.Partitions, tail: []string{"Nothing has changed."}}, nil
	}
	if rate > 0 {
		if err := in.client.ThrottlePlan(in, plan, rate); err != nil {
			return nil, err
		}
	}
	back, err := in.client.StartPlan(in, plan)
	if err != nil {
		return nil, err
	}
	r := said(plan, "Moving %s. Progress: klamm reassign status --watch", klammapi.Plural(len(plan.Partitions), "partition"))
	if rate > 0 {
		r.head = append(r.head, fmt.Sprintf("Each broker copies at most %s/s. When the reassignments have ended: klamm reassign throttle off", klammapi.Bytes(rate)))
	}
	if file := in.str("save"); file != "" {
		text, err := json.MarshalIndent(back, "", "  ")
		if err == nil {
			err = os.WriteFile(file, append(text, '\n'), 0o600)
		}
		if err != nil {
			return r, err
		}
		r.tail = []string{"Undo: " + shell.Command("klamm reassign start", file)}
	}
	return r, nil
}
