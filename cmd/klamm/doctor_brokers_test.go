package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"klamm/internal/compat/zkdoctor"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/cli"
)

func TestTheReportOfTheBrokersReadsBack(t *testing.T) {
	report := reportOf("a:1", finding.State{Partitions: &klammapi.PartitionCounts{}, Brokers: []klammapi.Broker{{ID: 1, Controller: true}}},
		[]finding.Finding{{Code: "broker-down", Severity: finding.Warning, Subject: "broker 5", What: "<5> is away.", Next: "klamm broker describe 5"}})
	text, err := json.Marshal(report.Document())
	if want := `"findings":[{"code":"broker-down","severity":"warning","subject":"broker 5","what":`; err != nil || !strings.Contains(string(text), want) {
		t.Fatalf("%s, %v", text, err)
	}
	if err := readBack(report.Document(), string(text)); err != nil {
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
	args := []string{"doctor", "-b", devCluster(t, nil).BootstrapServers(), "--watch=1ms", "--pause=0", "-o", "json"}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var reports []string
	env := cli.Env{Stderr: os.Stderr, Getenv: func(string) string { return "" }, Stdout: textWriter(func(text string) {
		if reports = append(reports, text); len(reports) == 2 {
			interrupt()
		}
	})}
	if code := cli.Main(ctx, args, env, "test", commands()...); code != 0 || len(reports) != 2 {
		t.Fatal(code, reports)
	}
	for _, text := range reports {
		var report zkdoctor.Report
		if err := json.Unmarshal([]byte(text), &report); err != nil || report.Version != 1 || strings.Count(text, "\n") != 1 {
			t.Errorf("%v: %s", err, text)
		}
	}
}

func TestTheDoctorReportsAFaultThatChangesItsForm(t *testing.T) {
	with := func(b klammapi.Broker) finding.State {
		return finding.State{Brokers: []klammapi.Broker{{ID: 1, Controller: true}, b}}
	}
	well, silent, failed := with(klammapi.Broker{ID: 2}), with(klammapi.Broker{ID: 2, Silent: true}), with(klammapi.Broker{ID: 2, Dirs: "/disk"})
	for name, c := range map[string]struct {
		checks []finding.State
		want   string
	}{
		"no fault":             {[]finding.State{well}, ""},
		"it lasts":             {[]finding.State{silent, silent}, "broker-silent"},
		"it passes":            {[]finding.State{silent, well}, ""},
		"it changes":           {[]finding.State{silent, failed, failed}, "log-dir-failed"},
		"it keeps on changing": {[]finding.State{silent, failed, silent, failed}, ""},
	} {
		made := 0
		_, found, err := confirmed(t.Context(), 0, func() (finding.State, error) { made++; return c.checks[min(made, len(c.checks))-1], nil })
		got := ""
		for _, f := range found {
			got += f.Code
		}
		if err != nil || got != c.want || made != len(c.checks) {
			t.Errorf("%s: %q after %d checks (%v), want %q after %d", name, got, made, err, c.want, len(c.checks))
		}
	}
}

// A request that hangs blocks its connection, so the next check finds the whole broker silent.
func TestChecksThatFailInTurnsAreAFinding(t *testing.T) {
	silent := false
	_, found, err := confirmed(t.Context(), 0, func() (finding.State, error) {
		silent = !silent
		brokers := []klammapi.Broker{{ID: 1, Controller: true, Silent: silent}}
		return finding.State{Brokers: brokers, Unknown: []string{"its trash (timeout)"}}, nil
	})
	if err != nil || len(found) != 1 || found[0].Code != "no-response" {
		t.Errorf("%+v, %v", found, err)
	}
}
