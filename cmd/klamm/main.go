// Command klamm is a Kafka-protocol broker and its controller in one binary.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/lazy"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/kafkatool"
)

func main() {
	args := os.Args[1:]
	if name := filepath.Base(os.Args[0]); kafkatool.Known(name) {
		args = append([]string{name}, args...) // called through a link with that name
	}
	os.Exit(run(args, os.Stdout, os.Stderr))
}

// observe is set by tests; see cli.Env.
var observe func(data any)

// run selects the command. Package cli has the commands that use Kafka's protocol. Those that run brokers, or work on
// their files and their store, have help and exit codes of their own. Their options are defined here too, so that the
// shell completes them.
func run(args []string, stdout, stderr io.Writer) int {
	ctx := context.Background()
	env := cli.OSEnv()
	env.Stdout, env.Stderr, env.Observe = stdout, stderr, observe
	cluster := func(word string) func([]string) int {
		return func(a []string) int { return clusterMain(append([]string{word}, a...), env) }
	}
	state := func(f *pflag.FlagSet) { stateOptions(f, new(string), new(bool)) }
	externals := []cli.External{
		{Name: "serve", Short: "Run a broker; takes a Kafka broker's own server.properties", Options: new(serveOptions).define, Run: func(a []string) int { return serve(a, stdout, stderr) }},
		{Name: "dev", Short: "Run a whole cluster in one process, for development and CI", Options: new(devOptions).define, Run: func(a []string) int { return dev(a, stdout, stderr) }},
		{Name: "cluster members", Short: "Show and change the etcd members of the brokers", Options: new(clusterOptions).defineWithBrokers, Run: func(a []string) int { return membersMain(a, env) }},
		{Name: "cluster backup", Short: "Write the cluster's state to a file", Options: state, Run: cluster("backup")},
		{Name: "cluster restore", Short: "Restore a backup of the state to an empty store", Options: state, Run: cluster("restore")},
		{Name: "cluster recover", Short: "Continue with one etcd member after the majority is lost", Options: state, Run: cluster("recover")},
		{Name: "cluster certificates", Short: "Create certificates for the etcd of the brokers", Options: state, Run: cluster("certificates")},
		{Name: "doctor", Short: "Find problems in a cluster, and show the next steps", Options: new(doctorOptions).define, Run: func(a []string) int { return doctorMain(a, env) }},
		{Name: "log dump", Short: "Show the records in segment files, without a broker", Options: new(dumpOptions).define, Run: func(a []string) int { return dumpMain(a, stdout, stderr) }},
		{Name: "dump", Hidden: true, Run: func(a []string) int { return dumpMain(a, stdout, stderr) }},
		{Name: "migrate", Short: "Copy the state of a stopped cluster to the other engine", Options: new(migrateOptions).define, Run: func(a []string) int { return migrateMain(a, stdout, stderr) }},
	}
	for name, does := range kafkatool.Names() {
		externals = append(externals, cli.External{Name: name, Short: "Kafka's tool: " + does, Kafka: true,
			Run: func(a []string) int { return kafkatool.Main(ctx, name, a, os.Stdin, stdout, stderr) }})
	}
	args = resolvePlural(args)
	if len(args) > 0 && kafkatool.Known(args[0]) { // also without the suffix .sh
		return kafkatool.Main(ctx, args[0], args[1:], os.Stdin, stdout, stderr)
	}
	return cli.Main(ctx, args, env, version(), externals...)
}

// printHelp writes the help of a command, folded to the width of the terminal.
func printHelp(stdout io.Writer, text string) {
	fmt.Fprint(stdout, cli.FoldHelp(text, cli.OSEnv().Width))
}

// resolvePlural decides whether a plural noun means klamm's command or Kafka's tool. "klamm topics --list" is Kafka's
// tool. "klamm topics list" and "klamm topics" are klamm's command.
func resolvePlural(args []string) []string {
	if len(args) < 2 || args[0] != "topics" && args[0] != "transactions" {
		return args
	}
	own := []string{"-b", "--brokers", "-c", "--context", "-o", "--output", "--watch"}
	if option, _, _ := strings.Cut(args[1], "="); strings.HasPrefix(option, "-") && !slices.Contains(own, option) {
		return append([]string{"kafka-" + args[0] + ".sh"}, args[1:]...)
	}
	return args
}

// release is the number of this release. It is also the first heading of CHANGELOG.md.
const release = "0.3.0"

// stamp is the commit and its time, for builds in which Go does not record them. make build and git archive set it.
var stamp = "$Format:%H,%cI$"

// version returns the release, with the commit and its date.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	if commit, date, _ := strings.Cut(stamp, ","); !strings.HasPrefix(stamp, "$") {
		info.Settings = append([]debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.time", Value: date}}, info.Settings...)
	}
	return versionOf(info)
}

func versionOf(info *debug.BuildInfo) string {
	vcs := map[string]string{}
	for _, s := range info.Settings {
		vcs[s.Key] = s.Value
	}
	commit, date := vcs["vcs.revision"], vcs["vcs.time"]
	v := info.Main.Version
	if v == "" || v == "(devel)" || pseudoVersion().MatchString(v) {
		v = release
	}
	if commit == "" {
		return v + " " + cli.UnknownCommit
	}
	v += " (" + commit[:min(12, len(commit))]
	if day, _, ok := strings.Cut(date, "T"); ok {
		v += " of " + day
	}
	if vcs["vcs.modified"] == "true" {
		v += ", changed since"
	}
	return v + ")"
}

// pseudoVersion matches Go's version of a commit without a tag: v0.0.0-20261217101112-0123456789ab, optionally with
// +dirty.
var pseudoVersion = lazy.Regexp(`-(0\.)?\d{14}-[0-9a-f]{12}(\+dirty)?$`)
