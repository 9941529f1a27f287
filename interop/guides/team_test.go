//go:build interop

package guides

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

const teamGuide = "guide/team.md"

// newSecureCluster returns the operator of three brokers from "klamm cluster init --registry", with the topic orders.
func newSecureCluster(t *testing.T) *operator {
	o := newOperator(newSite(t))
	o.install("kafka1", "kafka2", "kafka3")
	examples := manual.Examples(t, "guide/cluster.md", "A secure cluster")
	examples[0].Command += " --registry"
	for _, e := range examples {
		o.runExample(e)
	}
	o.follow("cluster.md", "The first application")
	return o
}

// followWithRefusals runs the commands under a heading of the guide for teams. Those that show an error must fail.
func (o *operator) followWithRefusals(heading string) {
	o.t.Helper()
	for _, e := range manual.Examples(o.t, teamGuide, heading) {
		if len(e.Shown) > 0 && strings.HasPrefix(e.Shown[0], "klamm: ") {
			developer{o}.wantShown(e, o.wantFailure(e.Command, "klamm: "))
		} else {
			o.runExample(e)
		}
	}
}

// denials returns the lines in which the brokers have logged a denied request of a user.
func (o *operator) denials(user string) (lines []string) {
	isOfUser := regexp.MustCompile(`access denied.*User:` + user + `\b`)
	for _, h := range o.hosts {
		lines = append(lines, slices.DeleteFunc(h.Log.Lines(), func(line string) bool { return !isOfUser.MatchString(line) })...)
	}
	return lines
}

func (o *operator) wantNoDenial(user string) {
	o.t.Helper()
	if lines := o.denials(user); len(lines) > 0 {
		o.t.Errorf("%s was denied:\n%s", user, strings.Join(lines, "\n"))
	}
}

// awaitOutput repeats a command until its output matches, and returns the pattern's last group. It fails once the
// program that it waits for has ended.
func (o *operator) awaitOutput(program *testcluster.Node, command, pattern string) (group string) {
	o.t.Helper()
	check := func() (bool, string) {
		out, _ := o.try(command + " | cat")
		match := regexp.MustCompile(pattern).FindStringSubmatch(out)
		if match != nil {
			group = match[len(match)-1]
			o.t.Logf("\n$ %s\n%s", command, out)
		}
		return match != nil, out
	}
	if what := command + " shows " + pattern; program != nil {
		program.Await(what, check)
	} else {
		testcluster.Await(o.t, what, check)
	}
	return group
}

func TestTheGuideForATeam(t *testing.T) {
	o := newSecureCluster(t)
	for _, heading := range []string{"Set its limits", "Create its user", "What the team can do", "Require a schema",
		"Add an application"} {
		o.followWithRefusals(heading)
	}
	if len(o.denials("pay")) == 0 {
		t.Fatal("the logs lack the denial that the guide shows, so they cannot show that there is no other")
	}
	o.laptop.Write("Totals.java", manual.Files(t, teamGuide)["Totals.java"])
	o.run(fmt.Sprintf("javac -proc:none -Xlint:all,-path,-classfile -Werror -cp '%s/*' -d classes Totals.java",
		testcluster.Installed(t, "KAFKA_STREAMS_JARS")))

	t.Log("the first start, and one with a new state directory, which has other transactional ids")
	for _, count := range []int{3, 6} {
		app := o.startTotals("totals")
		o.run(`printf 'tea\ntea\ntea\n' | klamm produce orders`)
		o.awaitCount(app, count)
		o.awaitOutput(app, "klamm kafka-get-offsets.sh --command-config prod/admin.properties --time earliest "+
			"--bootstrap-server kafka1.example.net:9092 --topic 'pay.totals-.*-repartition'", `(?m):[1-9]\d*$`)
		o.followWithRefusals("See what it uses")
		app.Stop()
	}
	o.wantNoDenial("totals")

	t.Log("one next step is enough for an application without --streams, here with the streams protocol")
	o.run("klamm user create second --consumer orders --producer pay.counts --client-config second")
	settings := []string{"application.id=pay.totals2", "group.protocol=streams"}
	app := o.startTotals("second", settings...)
	step := o.awaitOutput(nil, "klamm client describe second", `(?m)next: .*: (klamm user grant .*)$`)
	app.Kill()
	o.run(step)
	before := len(o.denials("second"))
	o.run("klamm topic truncate pay.counts --yes")
	o.awaitCount(o.startTotals("second", settings...), 6)
	if lines := o.denials("second"); len(lines) > before {
		t.Errorf("after %s:\n%s", step, strings.Join(lines, "\n"))
	}
	if seen := o.run("klamm topic list -o name --command-config totals/java.properties"); strings.Contains(seen, "totals2") ||
		!strings.Contains(seen, "pay.totals-") {
		t.Errorf("totals sees these topics:\n%s", seen)
	}
	o.wantFailure("klamm rule delete 'pay.*' --command-config pay/java.properties", "permission")
	o.followWithRefusals("Remove the team")
}

// startTotals starts the guide's application as a user, with an empty state directory.
func (o *operator) startTotals(user string, settings ...string) *testcluster.Node {
	login, err := os.ReadFile(filepath.Join(o.laptop.Dir, user, "java.properties"))
	must(o.t, err)
	app := testcluster.NewNode(o.t, user)
	// Streams stays in its group when it stops, and only purges its repartition topics every 30 seconds.
	file := app.Write("app.properties", append(settings, string(login), "state.dir=state", "session.timeout.ms=6000",
		"repartition.purge.interval.ms=100")...)
	app.ExecJava(testcluster.Installed(o.t, "KAFKA_STREAMS_JARS"), filepath.Join(o.laptop.Dir, "Totals.java"), file)
	return app
}

// awaitCount waits until the latest committed count of tea is a number.
func (o *operator) awaitCount(app *testcluster.Node, count int) {
	o.t.Helper()
	o.awaitOutput(app, "klamm consume pay.counts --read-committed --key tea", fmt.Sprintf(`(^|\n)%d\n$`, count))
}
