package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/compat/zkdoctor"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/connect"
	"klamm/internal/tools/ops"
)

// doctorTimeout is the default limit for one check of the brokers.
const doctorTimeout = 30 * time.Second

// doctorByBrokers shows the findings of the brokers, and repeats that with --watch.
func doctorByBrokers(in *cli.Input, o *doctorOptions) error {
	client, disconnect, err := in.Connect()
	if err != nil {
		return cli.Exit(exitUnavailable, err)
	}
	defer disconnect()
	return showReports(in, func() (zkdoctor.Report, error) { return examineByBrokers(in, client, o) })
}

// examineByBrokers asks the brokers for problems.
func examineByBrokers(ctx context.Context, client *ops.Client, o *doctorOptions) (zkdoctor.Report, error) {
	state, found, err := confirmed(ctx, o.pause, func() (finding.State, error) { return lookAt(ctx, client, o.Timeout) })
	if err != nil {
		return zkdoctor.Report{}, err
	}
	return reportOf(strings.Join(client.Conn.Brokers(), ","), state, found), nil
}

// checksMax limits the checks of a cluster that keeps changing.
const checksMax = 4

// confirmed returns the findings that two checks in a row have, so that a leader that is just changing is not reported.
// A new finding leads to another check: a fault can change its form, as when a silent broker is removed.
func confirmed(ctx context.Context, pause time.Duration, check func() (finding.State, error)) (finding.State, []finding.Finding, error) {
	var before []finding.Finding
	for n := 1; ; n++ {
		state, err := check()
		if err != nil {
			return state, nil, err
		}
		now := state.FindingsWithInfo()
		if n == checksMax { // a check without responses proves no health, even if the one before failed in another way
			before = append(before, slices.DeleteFunc(slices.Clone(now), func(f finding.Finding) bool {
				return f.Code != "no-response" && f.Code != "broker-silent"
			})...)
		}
		if found := finding.Lasting(before, now); len(found) == len(now) || n == checksMax {
			return state, found, nil
		}
		if before = now; !wait.Sleep(ctx, pause) {
			return state, nil, ctx.Err()
		}
	}
}

func lookAt(ctx context.Context, client *ops.Client, timeout time.Duration) (finding.State, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	state, err := client.Examine(ctx)
	if err == nil && state.Groups != nil { // otherwise the brokers have not answered, which has its own finding
		state.Connect = connect.Examine(ctx, client, state.Groups)
	}
	return state, err
}

// reportOf returns the brokers' findings as a report.
func reportOf(source string, s finding.State, found []finding.Finding) zkdoctor.Report {
	r := zkdoctor.Report{Version: 1, Source: source, TakenAt: time.Now().UTC(), Asked: true, Brokers: []int32{}, Controller: "none", Findings: found,
		ClientGaps: s.ClientGaps}
	r.Topics = s.Partitions.Topics + s.Partitions.Internal
	for _, b := range s.Brokers {
		if b.Address != klammapi.AwayAddress {
			r.Brokers = append(r.Brokers, b.ID)
		}
		r.Volumes = append(r.Volumes, b.Volumes...)
		if b.Controller {
			r.Controller = fmt.Sprintf("broker %d", b.ID)
		}
	}
	return r
}
