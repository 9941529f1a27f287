package testbroker

import (
	"context"
	"log/slog"
	"testing"

	"klamm/internal/node"
)

// Dev runs a dev cluster in dir until the test calls stop. The settings, which may be nil, are for every broker.
func Dev(t testing.TB, dir string, brokers int, settings map[string]string) (c node.DevCluster, stop func()) {
	t.Helper()
	settings = Settings(map[string]string{"audit.topic.enable": "false"}, settings) // as in Config
	ctx, cancel := context.WithCancel(t.Context())
	ready, ran := make(chan node.DevCluster, 1), make(chan error, 1)
	o := node.DevOptions{
		Brokers: brokers, Dir: dir, Web: "127.0.0.1:0", Settings: settings, Version: "test",
		Log: slog.New(slog.DiscardHandler), Ready: func(c node.DevCluster) { ready <- c },
	}
	go func() { ran <- node.RunDev(ctx, o) }()
	select {
	case c = <-ready:
	case err := <-ran:
		cancel()
		t.Fatalf("the cluster did not start: %v", err)
	}
	return c, func() {
		cancel()
		if err := <-ran; err != nil {
			t.Errorf("stop: %v", err)
		}
	}
}
