//go:build interop

package interop

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// The applications in testdata run until they are killed, and end if their client cannot go on. Their arguments are
// BROKER ROLE NAME TOPIC..., where NAME is a group or a transactional id. These are the roles:
//
//	eager, cooperative, consumer   a member with that rebalance protocol, and otherwise the client's defaults
//	streams                        a member of a streams group
//	committed                      a member that reads committed records from the start
//	idempotent, transactional      a producer of rising numbers
//	batches                        a new consumer with assign() for each batch, whose offsets one producer commits
//
// They print "wrote TOPIC N", "read TOPIC N", and "error TEXT" for an error that the client passes to them. The value
// of a record is its number. If more follows after a space, the record takes 10 ms.

// library starts the application of a client.
type library func(n *testcluster.Node, args ...string)

func javaLibrary(t *testing.T, jarsVariable, class string) library {
	jars, classes := testcluster.Installed(t, jarsVariable), t.TempDir()
	source := filepath.Join("testdata", class+".java")
	command(t, "javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", jars+"/*", "-d", classes, source).ok(t)
	return program("java", "-Xmx200M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes+":"+jars+"/*", class)
}

func pythonLibrary(t *testing.T, name string) library {
	return program(testcluster.Installed(t, "INTEROP_PYTHON"), "-u", testdataPath(t, "application_"+name+".py"))
}

func nodeLibrary(t *testing.T, name string) library {
	return program("node", testdataPath(t, "application.mjs"), testcluster.Installed(t, "INTEROP_NODE_MODULES"), name)
}

func program(first ...string) library {
	return func(n *testcluster.Node, args ...string) { n.Exec(slices.Concat(first, args)...) }
}

func testdataPath(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// application is a process of a library.
type application struct {
	*testcluster.Node
	start func()
	taken int // lines of its log

	isBlameless bool // a failed test does not print its log
}

// blaming is a test that counts as failed only if an application may be the cause.
type blaming struct {
	testing.TB
	of *application
}

func (b blaming) Failed() bool { return b.TB.Failed() && !b.of.isBlameless }

func startApplication(t *testing.T, l library, b *broker, role, name string, topics ...string) *application {
	a := &application{}
	a.Node = testcluster.NewNode(blaming{t, a}, name)
	a.start = func() { l(a.Node, slices.Concat([]string{b.Addr, role, name}, topics)...) }
	a.start()
	return a
}

// news returns the lines that the application has printed since the last call.
func (a *application) news() []string {
	lines := a.Log.Lines()[a.taken:]
	a.taken += len(lines)
	return lines
}

// parseProgress returns the parts of a line such as "read orders 7".
func parseProgress(line string) (verb, topic string, n int, ok bool) {
	words := strings.Fields(line)
	if len(words) != 3 || words[0] != "read" && words[0] != "wrote" {
		return "", "", 0, false
	}
	n, err := strconv.Atoi(words[2])
	return words[0], words[1], n, err == nil
}
