//go:build interop

// Package process runs servers for the interop tests: it builds klamm, starts processes in a neutral environment, and
// ends them.
package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"klamm/internal/base/panics"
)

// Main runs the tests of a package. Before that, it builds klamm from the folder with its source and sets binary to the
// path, unless KLAMM_INTEROP_BINARY names a binary. It does not return.
func Main(m *testing.M, source string, binary *string) {
	if *binary = os.Getenv("KLAMM_INTEROP_BINARY"); *binary != "" {
		os.Exit(run(m))
	}
	dir, err := os.MkdirTemp("", "klamm-interop")
	if err != nil {
		panic(err)
	}
	*binary = filepath.Join(dir, "klamm")
	build := exec.Command("go", "build", "-o", *binary, source)
	build.Stdout, build.Stderr = os.Stderr, os.Stderr
	if err := build.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "build klamm:", err)
		os.Exit(1)
	}
	code := run(m)
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// run runs the tests. It fails if a broker has recovered a panic, even if no test has noticed.
func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "klamm-panics")
	if err == nil {
		err = os.Setenv(panics.ReportsVariable, dir)
	}
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	code := m.Run()
	reports, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, file := range reports {
		text, _ := os.ReadFile(file)
		fmt.Fprintf(os.Stderr, "FAIL: a broker has panicked:\n%s\n", text)
		code = 1
	}
	return code
}

// Env returns the environment without the variables that configure a broker.
func Env() []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "KAFKA_") || strings.HasPrefix(kv, "KLAMM_") || strings.HasPrefix(kv, "CLUSTER_ID=")
	})
}

// Crash returns the start of the first report of a panic or a fatal error of Go's runtime in a log, or "".
func Crash(log []string) string {
	for i, line := range log {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return strings.Join(log[i:min(i+30, len(log))], "\n")
		}
	}
	return ""
}

// Process is a running server, or one that has ended.
type Process struct {
	Cmd    *exec.Cmd
	Exited chan struct{} // closed when the process has ended
}

// Start starts a command. Before it waits for the end of the process, it calls drain, which may be nil. drain must read
// the pipes of the command to their end.
func Start(cmd *exec.Cmd, drain func()) (Process, error) {
	if err := cmd.Start(); err != nil {
		return Process{}, err
	}
	p := Process{Cmd: cmd, Exited: make(chan struct{})}
	go func() {
		if drain != nil {
			drain()
		}
		_ = cmd.Wait()
		close(p.Exited)
	}()
	return p, nil
}

// Running reports whether the process was started and has not ended.
func (p Process) Running() bool {
	if p.Cmd == nil {
		return false
	}
	select {
	case <-p.Exited:
		return false
	default:
		return true
	}
}

// Signal sends a signal.
func (p Process) Signal(s syscall.Signal) { _ = p.Cmd.Process.Signal(s) }

// Kill ends the process like a power failure, so that it cannot write anything.
func (p Process) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.Exited
}

// endTimeout limits the time of a clean stop.
const endTimeout = 60 * time.Second

// End sends a signal and waits until the process has ended. After a minute it kills the process and returns an error.
func (p Process) End(s syscall.Signal) error {
	p.Signal(s)
	select {
	case <-p.Exited:
		return nil
	case <-time.After(endTimeout):
		p.Kill()
		return fmt.Errorf("the process still ran %v after signal %v", endTimeout, s)
	}
}
