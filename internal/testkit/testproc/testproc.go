// Package testproc runs a server as a child process whose output goes to a file. The tests, the benchmark and
// klammtest share it.
package testproc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
)

// Process is a running process, or one that has ended.
type Process struct {
	Cmd    *exec.Cmd
	Exited chan struct{} // closed when the process has ended
	err    error
}

// Start starts a command. Its output is appended to the file log.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{Cmd: cmd, Exited: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.Exited)
	}()
	return p, nil
}

// Running reports whether the process has not ended. It is false for nil.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.Exited:
		return false
	default:
		return true
	}
}

// Pid returns the process id.
func (p *Process) Pid() int { return p.Cmd.Process.Pid }

// Signal sends a signal. It does nothing if the process has ended.
func (p *Process) Signal(s syscall.Signal) { _ = p.Cmd.Process.Signal(s) }

// Freeze suspends the process. Its connections stay open.
func (p *Process) Freeze() { p.Signal(syscall.SIGSTOP) }

// Thaw lets a frozen process continue.
func (p *Process) Thaw() { p.Signal(syscall.SIGCONT) }

// Kill ends the process with SIGKILL, and waits until it is gone.
func (p *Process) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.Exited
}

// Wait waits until the process has ended, and returns the error of exec.Cmd.Wait.
func (p *Process) Wait() error {
	<-p.Exited
	return p.err
}

// WasKilled reports whether SIGKILL has ended the process, which must not be running.
func (p *Process) WasKilled() bool {
	status, _ := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
	return status.Signal() == syscall.SIGKILL
}

// Terminate sends SIGTERM and waits until the process has ended. If ctx ends first, it kills the process and returns
// an error.
func (p *Process) Terminate(ctx context.Context) error {
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.Exited:
		return nil
	case <-ctx.Done():
		p.Kill()
		return fmt.Errorf("the process has not ended after SIGTERM: %w", ctx.Err())
	}
}

// EndOf returns the last lines of a log, or "" if it cannot be read.
func EndOf(log string) string {
	const most = 8 << 10
	f, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer f.Close()
	_, err = f.Seek(-most, io.SeekEnd) // it fails for a shorter file
	text, _ := io.ReadAll(f)
	if err == nil {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return string(bytes.TrimSpace(text))
}
