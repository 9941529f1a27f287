package cli

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

var clientMetricsCommand = Command{Path: "client metrics", Args: "[on|off]", Max: 1,
	Short: "Show whether clients report their own metrics, or turn that on or off",
	Long: `Clients then report what no broker can measure, such as a producer's failed sends. klamm client describe
shows it. on creates the subscription klamm (KIP-714), and off deletes it. kafka-client-metrics.sh changes its interval,
or limits it to some clients.`,
	Example: "klamm client metrics on", Changes: true, Run: clientMetrics,
	Complete: func(*input) []string { return []string{"on", "off"} }}

// clientMetricsState is the result of each form of the command.
type clientMetricsState struct {
	On            bool               `json:"on"`
	Subscriptions []ops.Subscription `json:"subscriptions"`
}

type subscriptionRow struct {
	Name     string `col:"SUBSCRIPTION,name"`
	Interval string `col:"EVERY"`
	Match    string `col:"CLIENTS"`
	Metrics  string `col:"METRICS"`
}

func isOwnSubscription(s ops.Subscription) bool { return s.Name == ops.OwnSubscription }

func clientMetrics(in *input) (*result, error) {
	if len(in.args) > 0 && in.args[0] != "on" && in.args[0] != "off" {
		return nil, usageNext("Write on or off, or nothing to see the state.", "%q is neither on nor off", in.args[0])
	}
	all, err := in.client.Subscriptions(in)
	if err != nil {
		return nil, err
	}
	if len(in.args) == 0 {
		return describeSubscriptions(all), nil
	}
	on := in.args[0] == "on"
	if on {
		err = in.client.Subscribe(in, slices.ContainsFunc(all, isOwnSubscription), in.dryRun)
	} else {
		err = in.client.Unsubscribe(in, in.dryRun)
	}
	if err != nil || in.dryRun {
		return done(said(stateOfClientMetrics(all), "Would turn client metrics %s. Nothing has changed.", in.args[0]), err)
	}
	if all, err = in.client.Subscriptions(in); err != nil {
		return nil, err
	}
	r := describeSubscriptions(all)
	switch {
	case on:
		r.tail = append([]string{"Most running applications only report after a restart."}, r.tail...)
	case len(all) > 0:
		r.head = []string{"The subscription klamm is deleted, but these others remain."}
		r.tail = []string{"To delete one: " +
			shell.Command("klamm kafka-client-metrics.sh --bootstrap-server HOST:PORT --delete --name", all[0].Name)}
	}
	return r, nil
}

func stateOfClientMetrics(all []ops.Subscription) clientMetricsState {
	asks := func(s ops.Subscription) bool { return s.Metrics != "" }
	return clientMetricsState{On: slices.ContainsFunc(all, asks), Subscriptions: all}
}

func describeSubscriptions(all []ops.Subscription) *result {
	state, rows := stateOfClientMetrics(all), []subscriptionRow{}
	for _, s := range all {
		ms, _ := strconv.Atoi(s.IntervalMs) // the broker has checked it
		row := subscriptionRow{Name: s.Name, Interval: klammapi.Duration(time.Duration(ms) * time.Millisecond),
			Match: cmp.Or(s.Match, "all"), Metrics: cmp.Or(s.Metrics, "-")}
		if s.HasFixedSet() {
			row.Metrics = "those that klamm shows"
		}
		rows = append(rows, row)
	}
	if !state.On {
		return &result{data: state, rows: rows, head: []string{"Client metrics are off. To turn them on: klamm client metrics on"}}
	}
	return &result{data: state, rows: rows, head: []string{"Client metrics are on."},
		tail: []string{"To see those of an application: klamm client describe NAME"}}
}
