package testcluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testproc"
)

// Node is a directory in which one process runs at a time. At the end of the test the process is killed. The test
// fails if any process has crashed, and a failed test keeps the log.
type Node struct {
	*testproc.Process // the latest one; nil before the first

	Name  string
	Dir   string
	Log   *Log
	Env   []string // more variables
	Enter []string // a command that runs its arguments on the node's host; nil for the host of the test

	t testing.TB
}

// NewNode returns a node without a process.
func NewNode(t testing.TB, name string) *Node {
	// The log is not in Dir, which tests replace by older copies.
	n := &Node{t: t, Name: name, Dir: t.TempDir(), Log: &Log{path: filepath.Join(t.TempDir(), "log")}}
	t.Cleanup(n.close)
	return n
}

// AfterABoot returns a value of Node.Enter with which each process gets a new boot id and an empty /dev/shm. It needs
// Linux and root.
func AfterABoot() []string {
	const script = `cat /proc/sys/kernel/random/uuid >boot_id && mount --bind boot_id /proc/sys/kernel/random/boot_id &&
		mount -t tmpfs shm /dev/shm && exec "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, "sh"}
}

func (n *Node) close() {
	if n.Process == nil {
		return
	}
	n.Kill()
	if crash := n.Log.crash(); crash != "" { // a test that restarts the node would not notice it
		n.t.Errorf("%s has crashed:\n%s", n.Name, crash)
	}
	kept := KeepLog(n.t, n.Name, strings.Join(n.Log.Lines(), "\n"))
	if kept != "" && os.Getenv(logsVariable) != "" {
		_ = os.Rename(n.Dir, strings.TrimSuffix(kept, ".log")) // it fails between file systems
	}
}

// logsVariable names the directory for the logs of failed tests. If it is set, the data of nodes is kept as well.
const logsVariable = "KLAMM_INTEROP_LOGS"

var notInFileNames = regexp.MustCompile(`[^\w.]+`)

// KeepLog does nothing unless the test has failed. Then it prints the end of a server's log, and writes all of it to a
// file that outlasts the test. It returns the file's path.
func KeepLog(t testing.TB, server, log string) string {
	if !t.Failed() {
		return ""
	}
	lines := strings.Split(log, "\n")
	t.Logf("the end of the log of %s:\n%s", server, strings.Join(lines[max(0, len(lines)-40):], "\n"))
	// TMPDIR may be one that the next run removes.
	dir := cmp.Or(os.Getenv(logsVariable), fmt.Sprint("/tmp/klamm-failed-tests-", os.Getuid()))
	name := notInFileNames.ReplaceAllString(fmt.Sprintf("%.150s %s", t.Name(), server), "-")
	path, err := writeNew(dir, name+"-*.log", log+"\n")
	if err != nil {
		t.Logf("the log cannot be kept: %v", err)
		return ""
	}
	t.Logf("the whole log is in %s", path)
	return path
}

func writeNew(dir, pattern, text string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, pattern)
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(text)
	return f.Name(), cmp.Or(err, f.Close())
}

// Write writes lines to a file in Dir, and returns its path.
func (n *Node) Write(name string, lines ...string) string {
	n.t.Helper()
	file := filepath.Join(n.Dir, name)
	must(n.t, os.MkdirAll(filepath.Dir(file), 0o700))
	must(n.t, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return file
}

// Command returns a command that runs on the node's host, in its directory and with its variables.
func (n *Node) Command(args ...string) *exec.Cmd {
	args = slices.Concat(n.Enter, args)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = n.Dir, append(Env(), n.Env...)
	return cmd
}

// Exec starts the node's next process, and does not wait for it.
func (n *Node) Exec(args ...string) {
	n.t.Helper()
	if n.Running() {
		n.t.Fatalf("%s is running already", n.Name)
	}
	n.Log.beginProcess()
	p, err := testproc.Start(n.Command(args...), n.Log.path)
	must(n.t, err)
	n.Process = p
}

// Stop ends the process with SIGTERM, and returns its exit code.
func (n *Node) Stop() int {
	n.t.Helper()
	ctx, cancel := context.WithDeadline(context.Background(), deadline(n.t))
	defer cancel()
	if err := n.Terminate(ctx); err != nil {
		n.t.Fatalf("%s: %v", n.Name, err)
	}
	return n.Cmd.ProcessState.ExitCode()
}

// AwaitExit waits until the process has ended, and returns its exit code.
func (n *Node) AwaitExit() int {
	n.t.Helper()
	Await(n.t, n.Name+" has ended", func() (bool, string) { return !n.Running(), "it runs" })
	return n.Cmd.ProcessState.ExitCode()
}

// Await is like the function Await, but fails as soon as the process has ended.
func (n *Node) Await(what string, cond func() (holds bool, state string)) {
	n.t.Helper()
	Await(n.t, what, func() (bool, string) {
		if !n.Running() {
			n.t.Fatalf("%s has ended with %v before %s", n.Name, n.Cmd.ProcessState, what)
		}
		return cond()
	})
}

// AwaitOutput waits until the output of the latest process matches a pattern, and returns the pattern's last group.
func (n *Node) AwaitOutput(pattern string) string {
	n.t.Helper()
	text, err := n.awaitOutput(pattern)
	must(n.t, err)
	return text
}

func (n *Node) awaitOutput(pattern string) (string, error) {
	re := regexp.MustCompile(pattern)
	var match []string
	Poll(n.t, func() bool {
		ended := !n.Running()
		match = re.FindStringSubmatch(n.Log.Latest())
		return match != nil || ended
	})
	switch {
	case match != nil:
		return match[len(match)-1], nil
	case n.Running():
		return "", fmt.Errorf("waited in vain until %s prints %s", n.Name, pattern)
	}
	return "", fmt.Errorf("%s has ended with %v", n.Name, n.Cmd.ProcessState)
}
