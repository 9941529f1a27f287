package klammtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"klamm/internal/testkit/testproc"
)

// process is a broker or the etcd of a cluster, as the test sees it. child.go has the other side.
type process struct {
	*testproc.Process
	name    string
	log     string        // path
	orders  *os.File      // carries the job, and then stays open for as long as the test lives
	ready   chan struct{} // closed when the process serves
	ended   chan struct{} // closed when it is gone
	failure string        // as the process has reported it; valid once ended is closed
}

// launch starts a process that waits for its job.
func launch(name, log string) (*process, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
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
	cmd := exec.Command(binary, childArgument)
	cmd.ExtraFiles = []*os.File{theirOrders, theirReports}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // after Ctrl-C it must live on to remove the directory
	if p.Process, err = testproc.Start(cmd, log); err != nil {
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
	<-p.Exited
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
		return fmt.Errorf("%s is not ready after %v\n%s", p.name, patience, testproc.EndOf(p.log))
	}
}

func (p *process) whyEnded() error {
	if p.failure != "" {
		return fmt.Errorf("%s: %s", p.name, p.failure)
	}
	return fmt.Errorf("%s has ended: %v\n%s", p.name, p.Cmd.ProcessState, testproc.EndOf(p.log))
}

// stop ends the process cleanly. It does nothing for nil.
func (p *process) stop(ctx context.Context) error {
	if p == nil {
		return nil
	}
	if p.Terminate(ctx) != nil {
		return fmt.Errorf("%s has not stopped after %v", p.name, patience)
	}
	<-p.ended
	if p.Wait() != nil {
		return p.whyEnded()
	}
	return nil
}

// kill ends the process at once. It returns an error if it had already ended. It does nothing for nil.
func (p *process) kill() error {
	if p == nil {
		return nil
	}
	gone := p.Cmd.Process.Kill() != nil
	<-p.ended
	if gone || !p.WasKilled() {
		return p.whyEnded()
	}
	return nil
}
