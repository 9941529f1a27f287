package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"klamm/internal/cli"
	"klamm/internal/doctor"
	"klamm/internal/ops"
)

func TestTheReportOfTheBrokersReadsBack(t *testing.T) {
	report := reportOf("a:1", ops.State{Partitions: &ops.PartitionCounts{}, Brokers: []ops.Broker{{ID: 1, Controller: true}}},
		[]ops.Finding{{Code: "broker-down", Severity: ops.SeverityWarning, Subject: "broker 5", What: "<5> is away.", Next: "klamm broker show 5"}})
	var out strings.Builder
	if code, err := show(report, doctorOptions{output: "json"}, cli.Env{Stdout: &out}); code != 1 || err != nil {
		t.Fatal(code, err)
	}
	if err := readBack(report, out.String()); err != nil {
		t.Error(err)
	}
}

// textWriter is a function as an io.Writer.
type textWriter func(text string)

func (f textWriter) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestAWatchingDoctorWritesOneObjectALine(t *testing.T) {
	t.Parallel()
	o, err := parseDoctor([]string{"-b", devCluster(t, nil).BootstrapServers(), "--watch=1ms", "--pause=0", "-o", "json"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var reports []string
	env := cli.Env{Stderr: os.Stderr, Getenv: func(string) string { return "" }, Stdout: textWriter(func(text string) {
		if reports = append(reports, text); len(reports) == 2 {
			interrupt()
		}
	})}
	if code, err := runDoctor(ctx, o, env); code != 0 || err != nil || len(reports) != 2 {
		t.Fatal(code, err, reports)
	}
	for _, text := range reports {
		var report doctor.Report
		if err := json.Unmarshal([]byte(text), &report); err != nil || report.Version != 1 || strings.Count(text, "\n") != 1 {
			t.Errorf("%v: %s", err, text)
		}
	}
}
