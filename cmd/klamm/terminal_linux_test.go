package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sys/unix"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/node"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testsize"
)

// The tour runs the commands of testdata/tour.txtar in a pipe, and on terminals of three widths.
func TestTheTourFitsEveryTerminal(t *testing.T) {
	testsize.SkipInSample(t, "it starts hundreds of processes")
	t.Parallel()
	for _, columns := range []int{0, 60, 100, 160} {
		t.Run(fmt.Sprint(columns, " columns"), func(t *testing.T) {
			t.Parallel()
			cluster, dir := devClusterWithDir(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
				"topic.deletion.offline.replicas": "wait", "log.trash.retention.ms": "86400000", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
				"transaction.partition.verification.enable": "false", "group.initial.rebalance.delay.ms": "0"})
			var stop func()
			testscript.Run(t, testscript.Params{
				Files: []string{filepath.Join("testdata", "tour.txtar")},
				Setup: func(e *testscript.Env) error {
					useCluster(e, cluster)
					e.Setenv("DATA", dir)
					return nil
				},
				Condition: func(name string) (bool, error) { return name == "terminal" && columns > 0, nil },
				Cmds: map[string]func(*testscript.TestScript, bool, []string){
					"exits":  func(ts *testscript.TestScript, _ bool, args []string) { exits(ts, columns, args) },
					"member": func(ts *testscript.TestScript, _ bool, args []string) { joinGroup(ts, cluster, args[0], args[1]) },
					"hang":   func(ts *testscript.TestScript, _ bool, args []string) { hangTransaction(ts, cluster, args[0]) },
					"get": func(ts *testscript.TestScript, _ bool, args []string) {
						resp, err := http.Get(cluster.Web + args[0])
						ts.Check(err)
						_, err = io.Copy(ts.Stdout(), resp.Body)
						ts.Check(errors.Join(err, resp.Body.Close()))
					},
					"broker5": func(ts *testscript.TestScript, _ bool, args []string) {
						if args[0] == "start" {
							stop = joinBroker5(ts, dir)
						} else {
							stop()
						}
						awaitBrokers(ts, cluster, map[string]int{"start": 4, "stop": 3}[args[0]])
					},
				},
			})
		})
	}
}

// joinBroker5 adds a broker to the development cluster in dir.
func joinBroker5(ts *testscript.TestScript, dir string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	settings, _, err := config.FromProperties(map[string]string{"broker.id": "5", "listeners": "PLAINTEXT://127.0.0.1:0", "web.listen": "",
		"log.dirs": filepath.Join(dir, "broker-5")})
	ts.Check(err)
	settings.Etcd.Endpoints = []string{etcdmember.LocalEndpoint(ctx, filepath.Join(dir, "etcd"))}
	ended := make(chan error, 1)
	go func() {
		ended <- node.Run(ctx, node.Options{Config: settings, LogLevels: loglevel.New(slog.DiscardHandler, slog.LevelError), Version: "test"})
	}()
	stop = sync.OnceFunc(func() { cancel(); ts.Logf("broker 5 has ended: %v", <-ended) })
	ts.Defer(stop)
	return stop
}

// awaitBrokers waits until each broker of the development cluster knows n brokers.
func awaitBrokers(ts *testscript.TestScript, cluster node.DevCluster, n int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...))
	ts.Check(err)
	defer client.Close()
	for _, broker := range client.SeedBrokers() {
		for known := 0; known != n; wait.Sleep(ctx, 10*time.Millisecond) {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
			ts.Check(err)
			known = len(resp.Brokers)
		}
	}
}

// joinGroup gives a group a member until the script ends.
func joinGroup(ts *testscript.TestScript, cluster node.DevCluster, group, topic string) {
	ctx, joined := context.WithTimeout(context.Background(), time.Minute)
	defer joined()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { joined() }))
	ts.Check(err)
	ts.Defer(client.Close)
	<-ctx.Done()
}

// hangTransaction writes an old record of a transaction that no coordinator knows, as producer 4021.
func hangTransaction(ts *testscript.TestScript, cluster node.DevCluster, topic string) {
	lost := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: 4021})
	lost.Append(time.Now().Add(-time.Hour).UnixMilli(), nil, []byte("lost"))
	batch, err := lost.Build()
	ts.Check(err)
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = kmsg.StringPtr("lost"), -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...), kgo.MaxVersions(kversion.V3_0_0())) // later versions need the topic's id
	ts.Check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for ; ; wait.Sleep(ctx, 10*time.Millisecond) {
		for _, broker := range client.SeedBrokers() { // only the leader accepts it
			resp, err := req.RequestWith(ctx, broker)
			ts.Check(err)
			if resp.Topics[0].Partitions[0].ErrorCode == 0 {
				return
			}
		}
	}
}

// output collects the output of a command. With --watch, it sends Ctrl-C after the first result.
type output struct {
	cmd  *exec.Cmd
	text []byte
}

func (o *output) Write(p []byte) (int, error) {
	if len(o.text) == 0 && slices.Contains(o.cmd.Args, "--watch") {
		_ = o.cmd.Process.Signal(os.Interrupt) // the caller checks the exit code
	}
	o.text = append(o.text, p...)
	return len(p), nil
}

var colours = regexp.MustCompile("\x1b\\[[0-9]+m")

// exits is the script command "exits CODE [answer=TEXT] klamm ARGS...". In a pipe, the answer becomes --yes. The script
// sees both outputs as one line with single spaces, so that its patterns hold for every width.
func exits(ts *testscript.TestScript, columns int, args []string) {
	answer, answers := strings.CutPrefix(args[1], "answer=")
	cmd := exec.Command("klamm", args[slices.Index(args, "klamm")+1:]...)
	cmd.Dir = ts.Getenv("WORK")
	cmd.Env = []string{"KLAMM_BROKERS=" + ts.Getenv("KLAMM_BROKERS"), "XDG_CONFIG_HOME=" + ts.Getenv("XDG_CONFIG_HOME"), "NO_COLOR=" + ts.Getenv("NO_COLOR")}
	var out []byte
	if columns > 0 {
		out = onTerminal(ts.Check, cmd, columns, answer+"\n")
	} else {
		if answers {
			cmd.Args = append(cmd.Args, "--yes")
		}
		both := &output{cmd: cmd}
		cmd.Stdout, cmd.Stderr = both, both
		_ = cmd.Run() // the exit code is checked below
		out = both.text
	}
	if code := strconv.Itoa(cmd.ProcessState.ExitCode()); code != args[0] {
		ts.Fatalf("exit code %s:\n%s", code, out)
	}
	if colours.Match(out) && (columns == 0 || ts.Getenv("NO_COLOR") != "") {
		ts.Fatalf("the output has colours: %q", out)
	}
	// Records, plans, commands and links must stay on one line, so that people can copy them.
	isData := slices.Contains(args, "consume") || slices.Contains(args, "dump") || slices.Contains(args, "json")
	for line := range strings.Lines(colours.ReplaceAllString(questionEnds.ReplaceAllString(string(out), "$1\n"), "")) {
		line = strings.TrimRight(line, "\r\n")
		text := strings.TrimSpace(line)
		isCopied := isData || strings.HasPrefix(text, "klamm ") || strings.HasPrefix(text, "see:  docs/")
		if columns > 0 && utf8.RuneCountInString(line) > columns && !isCopied {
			ts.Fatalf("a line is wider than %d columns:\n%s", columns, line)
		}
	}
	if columns > 0 {
		out = targetLine.ReplaceAll(out, nil)
	}
	fmt.Fprintln(ts.Stdout(), strings.Join(strings.Fields(string(out)), " "))
}

// targetLine is the first line of a change, which a pipe does not get. TestAChangeNamesItsCluster checks it.
var targetLine = regexp.MustCompile(`^In (context|the cluster at) .*:\r?\n`)

// questionEnds finds the places where a terminal with echo would show an answer and begin a new line.
var questionEnds = regexp.MustCompile("((?:\\[y/N\\]|confirm:|orders-eu\\?)(?:\x1b\\[0m)?) ")

// onTerminal runs a command on a new pseudo-terminal without echo, and returns its output.
func onTerminal(check func(error), cmd *exec.Cmd, columns int, typed string) []byte {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	defer func() { _ = screen.Close() }()
	fd := int(screen.Fd())
	check(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	check(unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: uint16(columns)}))
	modes, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	check(err)
	modes.Lflag &^= unix.ECHO
	check(unix.IoctlSetTermios(fd, unix.TCSETS, modes))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	check(err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	_, err = screen.WriteString(typed)
	check(err)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	check(cmd.Start())
	check(tty.Close())
	out := &output{cmd: cmd}
	_, _ = io.Copy(out, screen) // ends with EIO when the process has ended
	_ = cmd.Wait()              // the caller checks the exit code
	return out.text
}
