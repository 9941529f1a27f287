package main

import (
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/compat/zkdoctor"
	"klamm/internal/klammapi/finding"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

func TestToolsExplainUsageErrors(t *testing.T) {
	dir := t.TempDir()
	tests := map[string]struct {
		args string
		exit int
		says string
	}{
		"doctor of a broker that is none":  {"doctor -b 127.0.0.1:1", exitUnavailable, "no process listens at 127.0.0.1:1"},
		"doctor that repairs by brokers":   {"doctor repair -b a:1", exitUsage, "--zookeeper or --config"},
		"doctor of an unknown option":      {"doctor --zookeper a:1", exitUsage, "klamm: --zookeper is not an option. Did you mean --zookeeper?"},
		"doctor of a far option":           {"doctor --colour", exitUsage, "klamm doctor --help lists the options."},
		"migrate of an unknown option":     {"migrate --etcd-datadir d", 2, "klamm: --etcd-datadir is not an option. Did you mean --etcd-data-dir?"},
		"a topic of an unknown option":     {"topic create orders --partition 3", 2, "klamm: --partition is not an option. Did you mean --partitions?"},
		"a topic of many partitions":       {"topic create orders --partitions many", 2, `--partitions "many": want a number`},
		"a cluster of an unknown option":   {"cluster members list --endpoint a:1", 2, "Did you mean --endpoints?"},
		"dev of an unknown option":         {"dev --broker 3", 2, "Did you mean --brokers?"},
		"dev of a command without --":      {"dev sleep 1", 2, "write a command after --"},
		"dev of too many brokers":          {"dev --brokers 1000", 2, "want a number from 1 to 100"},
		"doctor with an option cut short":  {"doctor --zookeeper", exitUsage, "needs a value"},
		"doctor in another format":         {"doctor --zookeeper a:1 -o xml", exitUsage, "json, yaml or name"},
		"doctor without a pause":           {"doctor --zookeeper a:1 --pause x", exitUsage, "duration"},
		"doctor with --yes alone":          {"doctor --zookeeper a:1 --yes", exitUsage, "needs repair"},
		"doctor of another word":           {"doctor heal --zookeeper a:1", exitUsage, `"heal"`},
		"doctor of a file that is missing": {"doctor --config " + filepath.Join(dir, "none"), exitUsage, "none"},
		"doctor of a chroot that is none":  {"doctor --zookeeper a:1//b", exitUnavailable, "not a path"},
		"migrate of nothing":               {"migrate", 2, "zookeeper-to-etcd"},
		"migrate without a directory":      {"migrate zookeeper-to-etcd --zookeeper a:1", 2, "--etcd-data-dir"},
		"migrate to two places":            {"migrate zookeeper-to-etcd --zookeeper a:1 --etcd-data-dir d --etcd-config f", 2, "or with --etcd-config"},
		"migrate by no file":               {"migrate zookeeper-to-etcd --zookeeper a:1 --etcd-config " + dir + "/absent", 2, "absent"},
		"migrate before and after":         {"migrate zookeeper-to-etcd --zookeeper a:1 --etcd-data-dir d --dry-run --verify", 2, "one of them"},
		"migrate from an etcd that is not": {"migrate etcd-to-zookeeper --zookeeper a:1 --etcd-data-dir " + dir, 1, "has no etcd"},
	}
	for name, c := range tests {
		t.Run(name, func(t *testing.T) {
			var out, errs strings.Builder
			if exit := run(strings.Fields(c.args), &out, &errs); exit != c.exit || !strings.Contains(errs.String(), c.says) || out.Len() > 0 {
				t.Errorf("exit %d, want %d; stdout %q, stderr %q", exit, c.exit, out.String(), errs.String())
			}
		})
	}
	for _, cmd := range []string{"doctor", "migrate"} {
		var out, errs strings.Builder
		if exit := run([]string{cmd, "--help"}, &out, &errs); exit != 0 || !strings.Contains(out.String(), "Exit codes") || errs.Len() > 0 {
			t.Errorf("%s --help: exit %d, %q, %q", cmd, exit, out.String(), errs.String())
		}
	}
}

func TestRepairOnlyAsksOnATerminal(t *testing.T) {
	report := zkdoctor.Report{Findings: []finding.Finding{{Repair: []finding.Repair{{Path: "/admin/delete_topics/never"}}}}}
	for answer, interactive := range map[string]bool{"y\n": false, "n\n": true} {
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader(answer), Stdout: &out, Stderr: &out, Interactive: interactive}
		code, err := repair(t.Context(), &stores.Connection{}, report, false, env) // without a store, a write panics
		if code != 1 || strings.Contains(out.String(), "[y/N]") != interactive || !interactive && (err == nil || !strings.Contains(err.Error(), "--yes")) {
			t.Errorf("terminal %v: exit code %d, %v\n%s", interactive, code, err, &out)
		}
	}
}
