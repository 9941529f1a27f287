package klammtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
)

// process is a broker or the etcd of a cluster, as the test sees it. child.go has the other side.
type process struct {
	name   string
	log    string // path
	cmd    *exec.Cmd
	orders *os.File      // carries the job, and then stays open for as long as the test lives
	ready  chan struct{} // closed when the process serves
	ended  chan struct{} // closed when it is gone
	// These are valid once ended is closed.
	exit    error
	failure string // as the process has reported it
}

// launch starts a process that waits for its job.
func launch(name, log string) (*process, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	output, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	theirOrders, orders, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirOrders.Close()
	reports, theirReports, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, orders.Close())
	}
	defer theirReports.Close()

	p := &process{name: name, log: log, orders: orders, ready: make(chan struct{}), ended: make(chan struct{})}
	p.cmd = exec.Command(binary, childArgument)
	p.cmd.Stderr, p.cmd.ExtraFiles = output, []*os.File{theirOrders, theirReports}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // after Ctrl-C it must live on to remove the directory
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", name, err), orders.Close(), reports.Close())
	}
	go p.follow(reports)
	return p, nil
}

// follow reads the reports until the process ends.
func (p *process) follow(reports *os.File) {
	defer close(p.ended)
	defer p.orders.Close()
	defer reports.Close()
	for in := json.NewDecoder(reports); p.failure == ""; {
		var r report
		if in.Decode(&r) != nil {
			break
		}
		if p.failure = r.Failure; r.Ready {
			close(p.ready)
		}
	}
	p.exit = p.cmd.Wait()
}

func (p *process) begin(j job) {
	_ = json.NewEncoder(p.orders).Encode(j) // it fails if the process has ended, which awaitReady reports
}

func (p *process) awaitReady(ctx context.Context) error {
	select {
	case <-p.ready:
		return nil
	case <-p.ended:
		return p.whyEnded()
	case <-ctx.Done():
		return fmt.Errorf("%s is not ready after %v\n%s", p.name, patience, endOf(p.log))
	}
}

func (p *process) whyEnded() error {
	if p.failure != "" {
		return fmt.Errorf("%s: %s", p.name, p.failure)
	}
	return fmt.Errorf("%s has ended: %v\n%s", p.name, p.cmd.ProcessState, endOf(p.log))
}

// stop ends the process cleanly. It does nothing for nil.
func (p *process) stop(ctx context.Context) error {
	if p == nil {
		return nil
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it fails if the process has ended
	select {
	case <-p.ended:
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("%s has not stopped after %v", p.name, patience), p.kill())
	}
	if p.exit != nil {
		return p.whyEnded()
	}
	return nil
}

// kill ends the process at once. It returns an error if it had already ended. It does nothing for nil.
func (p *process) kill() error {
	if p == nil {
		return nil
	}
	gone := p.cmd.Process.Kill() != nil
	<-p.ended
	if status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus); gone || status.Signal() != syscall.SIGKILL {
		return p.whyEnded()
	}
	return nil
}

// endOf returns the last lines of a log, or "" if it cannot be read.
func endOf(log string) string {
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
