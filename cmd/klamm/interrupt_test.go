package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"klamm/internal/tools/cli"
)

// idleInput calls interrupt at its first read. The read returns when done is closed.
type idleInput struct {
	interrupt func()
	done      <-chan struct{}
}

func (i idleInput) Read([]byte) (int, error) {
	i.interrupt()
	<-i.done
	return 0, io.EOF
}

func TestCtrlCEndsTheWaitForInput(t *testing.T) {
	t.Parallel()
	cluster := devCluster(t, nil)
	run := func(ctx context.Context, stdin io.Reader, line string) (int, string) {
		var out strings.Builder
		env := cli.Env{Stdin: stdin, Stdout: &out, Stderr: &out, Now: time.Now, Getenv: func(string) string { return "" }}
		return cli.Main(ctx, append(strings.Fields(line), "-b", cluster.Bootstrap[0]), env, "test"), out.String()
	}
	if code, out := run(t.Context(), nil, "topic create orders"); code != 0 {
		t.Fatal(out)
	}
	limit, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, line := range []string{"produce orders", "reassign start -", "user create billing"} {
		ctx, interrupt := context.WithCancel(t.Context())
		code, out := run(ctx, io.MultiReader(strings.NewReader("half a li"), idleInput{interrupt, limit.Done()}), line)
		if limit.Err() != nil || code != 1 || !strings.Contains(out, "interrupted") {
			t.Fatalf("%s: exit code %d, %v: %s", line, code, limit.Err(), out)
		}
	}
	if _, out := run(t.Context(), nil, "consume orders"); out != "" {
		t.Errorf("a part of a line was written: %q", out)
	}
}
