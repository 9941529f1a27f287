package tools_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/records"
)

func TestAConsumerInAGroupCommitsWhatItHasPrintedAndNoMore(t *testing.T) {
	for _, kind := range []string{"classic", "consumer", "share"} {
		t.Run(kind, func(t *testing.T) {
			s := testbroker.NewQuickCluster(t, 1)
			s.Create("t", []int32{1})
			run := func(line string, code int, want string) {
				t.Helper()
				if out, errs := s.First().Command(t, "", line, code); !strings.Contains("^"+out+errs+"$", want) {
					t.Fatalf("%s: want %q in\n%s%s", line, want, out, errs)
				}
			}
			run("config set group/g share.auto.offset.reset=earliest", 0, "earliest")
			run("consume t --group g --format %o, --max-messages 1 --group-type "+kind, 0, "^0,$")

			err := records.ConsumeInGroup(t.Context(), s.Ops(), records.GroupRead{Topic: "t", Group: "g", Warn: func(error) {}},
				func([]*kgo.Record) error { return io.ErrClosedPipe })
			if err != io.ErrClosedPipe {
				t.Fatalf("with a closed output: %v", err)
			}
			run("consume t --group g --format %o, --max-messages 2", 0, "^1,2,$")
			g, err := s.Ops().Group(t.Context(), "g")
			if err != nil || g.Type != kind || g.Members != 0 || g.Behind != 0 {
				t.Errorf("afterwards the group is %+v, %v", g, err)
			}

			run("consume t --group g --filter offset>1", 2, "would lose the other records")
			run("consume t --group g --since 1h", 2, "group reset-offsets g")
			run("consume t --group g --group-type queue", 2, "classic, consumer or share")
			run("consume nosuch --group g", 3, "there is no topic")
			if kind == "share" {
				run("consume t --group g --from-beginning", 2, "share.auto.offset.reset=earliest")
			} else {
				run("consume t --group g --group-type share", 2, "g is a "+kind+" group")
			}
		})
	}
}

func TestAResetLeavesThePartitionsThatItDoesNotName(t *testing.T) {
	s := testbroker.NewQuickCluster(t, 1)
	s.Create("t", []int32{1}, []int32{1})
	s.First().Command(t, "", "group reset-offsets g --topic t --to-earliest --execute", 0)
	s.First().Command(t, "", "topic truncate t --yes", 0)
	s.First().Command(t, "", `group reset-offsets g --to {"t":{"0":3}} --execute`, 0)
	if g, err := s.Ops().Group(t.Context(), "g"); err != nil || g.Offsets[0].Next != 3 || g.Offsets[1].Next != 0 {
		t.Errorf("the group is %+v, %v", g, err)
	}
}

func TestOnePartitionIsResetWhileAnotherIsOffline(t *testing.T) {
	s := testbroker.NewQuickCluster(t, 1, 2)
	s.Create("t", []int32{1}, []int32{2})
	s.First().Command(t, "", "group reset-offsets g --topic t --to-earliest --execute", 0)
	s.Stop(2)
	testcluster.Await(t, "partition 1 is offline", func() (bool, string) {
		parts, err := s.Ops().Partitions(t.Context(), "t")
		return err == nil && parts[1].Leader < 0, fmt.Sprint(parts, err)
	})
	out, _ := s.First().Command(t, "", "group reset-offsets g --topic t:0 --shift-by 1 --dry-run", 0)
	if !strings.Contains(out, "skips 1") {
		t.Errorf("the plan is %s", out)
	}
	s.First().Command(t, "", "group reset-offsets g --topic t:0,1 --to-latest --dry-run", 1)
}

// onWrite is an output that calls a function.
type onWrite func(text string)

func (f onWrite) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

// A write to the connection of a dead broker raises the same signal as one to a closed output.
func TestAConsumerInAGroupOutlivesSIGPIPE(t *testing.T) {
	s := testbroker.NewQuickCluster(t, 1)
	s.Create("t", []int32{1})
	var out, errs strings.Builder
	env := cli.Env{Stdin: strings.NewReader(""), Stderr: &errs, Now: time.Now, Getenv: func(string) string { return "" },
		Stdout: onWrite(func(text string) {
			if out.Len() == 0 {
				s.Check(syscall.Kill(os.Getpid(), syscall.SIGPIPE))
				s.Produce("t", 0)
			}
			out.WriteString(text)
		})}
	args := strings.Fields("consume t --group g --format %o --max-messages 6 -b " + s.First().Addr)
	if code := cli.Main(t.Context(), args, env, "test"); code != 0 || out.String() != "012345" {
		t.Errorf("exit code %d after the offsets %s: %s", code, &out, &errs)
	}
}
