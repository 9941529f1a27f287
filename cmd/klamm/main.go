// Command klamm is a Kafka-protocol broker and its controller in one binary.
package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/ownership"
	"klamm/internal/compat/image"
	"klamm/internal/compat/kafkatool"
	"klamm/internal/node"
	"klamm/internal/tools/cli"
)

func main() {
	node.PrepareProcess()
	go tuneCollector()
	args := os.Args[1:]
	if name := filepath.Base(os.Args[0]); kafkatool.Known(name) {
		args = append([]string{name}, args...) // called through a link with that name
	}
	exit(run(args, os.Stdout, os.Stderr))
}

// exit ends the process. Under sudo, it first gives the new files to the broker's user.
func exit(code int) {
	if err := ownership.Return(); err != nil {
		fmt.Fprintln(os.Stderr, "klamm:", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

// observe is set by tests; see cli.Env.
var observe func(data any)

// run runs a command and returns its exit code.
func run(args []string, stdout, stderr io.Writer) int {
	ctx := context.Background()
	env := cli.OSEnv()
	env.Stdout, env.Stderr, env.Observe, env.OwnBroker = stdout, stderr, observe, image.OwnBroker
	env.InsteadOf = kafkatool.InsteadOf
	if len(args) > 0 && args[0] == "image" { // for the scripts of the container image, so not in the help
		return image.Main(ctx, args[1:], slices.Collect(maps.Keys(kafkatool.Names())), func(args []string) int { return run(args, stdout, stderr) }, stdout, stderr)
	}
	args = resolvePlural(args)
	if len(args) > 0 && kafkatool.Known(args[0]) { // also without the suffix .sh
		return kafkatool.Main(ctx, args[0], image.ToolArguments(args[1:]), os.Stdin, stdout, stderr)
	}
	return cli.Main(ctx, args, env, version(), append(commands(), kafkaTools(ctx, env)...)...)
}

// commands returns the rows of the table that run a broker, or open its files or its store. Package cli has the others.
func commands() []cli.Command {
	return slices.Concat([]cli.Command{serveCommand(), devCommand(), membersCommand(), doctorCommand(), migrateCommand(), verifyCommand()},
		[]cli.Command{bucketListCommand()}, kraftCommands(), stateCommands(), []cli.Command{dumpCommand()}, cli.DevCommands())
}

func kafkaTools(ctx context.Context, env cli.Env) (rows []cli.Command) {
	for name, does := range kafkatool.Names() {
		rows = append(rows, cli.Command{Path: name, Short: "Kafka's tool: " + does,
			Tool: func(args []string) int { return kafkatool.Main(ctx, name, args, env.Stdin, env.Stdout, env.Stderr) }})
	}
	return rows
}

// resolvePlural decides whether a plural noun means klamm's command or Kafka's tool. "klamm topics --describe" is
// Kafka's tool. "klamm topics list" and "klamm topics" are klamm's command.
func resolvePlural(args []string) []string {
	if len(args) < 2 || args[0] != "topics" && args[0] != "transactions" {
		return args
	}
	if slices.Equal(args, []string{"topics", "--list"}) { // Kafka's tool would demand an address, and this knows contexts
		return []string{"topic", "list", "-o", "name"}
	}
	own := []string{"-b", "--brokers", "-c", "--context", "-o", "--output", "--watch"}
	if option, _, _ := strings.Cut(args[1], "="); strings.HasPrefix(option, "-") && !slices.Contains(own, option) {
		return append([]string{"kafka-" + args[0] + ".sh"}, args[1:]...)
	}
	return args
}

// release is the number of this release. It is also the first heading of CHANGELOG.md.
const release = "0.7.0"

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
