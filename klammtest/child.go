package klammtest

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"syscall"
	"time"

	"klamm/internal/node"
)

// childArgument makes the test binary a process of a cluster. Unlike a variable, other programs do not inherit it.
const childArgument = "-klammtest.process"

// job tells a process what to run.
type job struct {
	Dir       string
	Broker    int // 0 for etcd
	Brokers   int
	Together  int
	Listeners string
	Settings  map[string]string
}

// report is a message from a process.
type report struct {
	Ready   bool
	Failure string
}

func init() {
	if len(os.Args) == 2 && os.Args[1] == childArgument {
		os.Exit(serve(os.NewFile(3, "orders"), os.NewFile(4, "reports")))
	}
}

// serve runs a job, and returns the exit code.
func serve(orders io.Reader, reports io.Writer) int {
	var j job
	if json.NewDecoder(orders).Decode(&j) != nil {
		return 1 // the test has ended
	}
	go func() {
		_, _ = io.Copy(io.Discard, orders) // until the test binary ends without Close, as after a panic or a timeout
		removeAndExit(j.Dir)
	}()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	tell := func(r report) { _ = json.NewEncoder(reports).Encode(r) } // it fails if the test has ended
	if err := j.run(ctx, func() { tell(report{Ready: true}) }); err != nil {
		tell(report{Failure: err.Error()})
		return 1
	}
	return 0
}

func (j job) run(ctx context.Context, ready func()) error {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if j.Broker == 0 {
		return node.RunDevStore(ctx, j.Dir, log, ready)
	}
	// A test should see the times and the topics of Kafka.
	settings := map[string]string{"log.trash.retention.ms": "0", "audit.topic.enable": "false"}
	maps.Copy(settings, j.Settings)
	o := node.DevOptions{Brokers: j.Brokers, Dir: j.Dir, Settings: settings, Log: log, LogLevel: slog.LevelWarn, Version: "klammtest",
		Adjust: func(_ int, s map[string]string) { s["listeners"] = j.Listeners }}
	return node.RunDevBroker(ctx, o, j.Broker, j.Together, ready)
}

// removeAndExit tries several times, because the cluster's processes may still create files.
func removeAndExit(dir string) {
	for try := 0; try < 10 && os.RemoveAll(dir) != nil; try++ {
		time.Sleep(10 * time.Millisecond)
	}
	os.Exit(1)
}
