package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/doctor"
	"klamm/internal/tools/ops"
)

// doctorTimeout is the default limit for one check of the brokers.
const doctorTimeout = 30 * time.Second

// doctorByBrokers shows the findings of the brokers, and repeats that with --watch.
func doctorByBrokers(ctx context.Context, o doctorOptions, env cli.Env) (int, error) {
	client, err := cli.Connect(ctx, env, cli.Target{Brokers: o.bootstrap, Context: o.context, CommandConfig: o.commandConfig})
	if err != nil {
		return exitUnavailable, err
	}
	defer client.Close()
	defer env.NoteSilence(client).Stop()
	return o.repeat(ctx, env, func(env cli.Env) (int, error) {
		report, err := examineByBrokers(ctx, client, o)
		if err != nil {
			return exitUnavailable, err
		}
		return show(report, o, env)
	})
}

// examineByBrokers asks the brokers for problems.
func examineByBrokers(ctx context.Context, client *ops.Client, o doctorOptions) (doctor.Report, error) {
	state, found, err := confirmed(ctx, o.pause, func() (ops.State, error) { return lookAt(ctx, client, o.timeout) })
	if err != nil {
		return doctor.Report{}, err
	}
	return reportOf(strings.Join(client.Brokers(), ","), state, found), nil
}

// checksMax limits the checks of a cluster that keeps changing.
const checksMax = 4

// confirmed returns the findings that two checks in a row have, so that a leader that is just changing is not reported.
// A new finding leads to another check: a fault can change its form, as when a silent broker is removed.
func confirmed(ctx context.Context, pause time.Duration, check func() (ops.State, error)) (ops.State, []ops.Finding, error) {
	var before []ops.Finding
	for n := 1; ; n++ {
		state, err := check()
		if err != nil {
			return state, nil, err
		}
		now := state.FindingsWithInfo()
		if found := lasting(before, slices.Clone(now)); len(found) == len(now) || n == checksMax {
			return state, found, nil
		}
		if before = now; !wait.Sleep(ctx, pause) {
			return state, nil, ctx.Err()
		}
	}
}

func lookAt(ctx context.Context, client *ops.Client, timeout time.Duration) (ops.State, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return client.Examine(ctx)
}

// lasting returns the findings of the second check that were also in the first.
func lasting(first, second []ops.Finding) []ops.Finding {
	return slices.DeleteFunc(second, func(f ops.Finding) bool {
		return !slices.ContainsFunc(first, func(x ops.Finding) bool { return x.Code == f.Code && x.Subject == f.Subject })
	})
}

// reportOf returns the brokers' findings as a report.
func reportOf(source string, s ops.State, found []ops.Finding) doctor.Report {
	r := doctor.Report{Version: 1, Source: source, TakenAt: time.Now().UTC(), Asked: true, Brokers: []int32{}, Controller: "none", Findings: []doctor.Finding{}}
	r.Topics = s.Partitions.Topics + s.Partitions.Internal
	for _, b := range s.Brokers {
		if b.Address != ops.AwayAddress {
			r.Brokers = append(r.Brokers, b.ID)
		}
		if b.Controller {
			r.Controller = fmt.Sprintf("broker %d", b.ID)
		}
	}
	for _, f := range found {
		one := doctor.Finding{Code: f.Code, Severity: doctor.Severity(f.Severity), Subject: f.Subject, What: f.What, Why: f.Means + " " + f.Ends, Next: f.Next}
		for _, e := range f.Evidence {
			one.Evidence = append(one.Evidence, doctor.Evidence(e))
		}
		r.Findings = append(r.Findings, one)
	}
	return r
}
