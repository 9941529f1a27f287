package tools_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestTheConsoleToolsOutliveTheRecreationOfTheirTopic(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"auto.create.topics.enable": "false"}
	s.Start(1)
	s.ToolPrints("topics --create --topic t", "Created")
	var tools sync.WaitGroup
	t.Cleanup(tools.Wait)
	run := func(tool, options string, stdin io.Reader) *testbroker.Buffer {
		out, args := &testbroker.Buffer{}, strings.Fields("--topic t --bootstrap-server "+s.First().Addr+" "+options)
		tools.Go(func() { fmt.Fprint(out, "exit ", kafkatool.Main(t.Context(), tool, args, stdin, out, out)) })
		return out
	}
	stdin, keyboard := io.Pipe()
	defer keyboard.Close()
	producer := run("kafka-console-producer", "", stdin)
	var consumers []*testbroker.Buffer
	for _, options := range []string{"", "--partition 0", "--group g"} {
		consumers = append(consumers, run("kafka-console-consumer", "--from-beginning "+options, nil))
	}
	enter := func(lines string) {
		fmt.Fprint(keyboard, lines)
		for _, out := range consumers {
			testcluster.Await(t, "the consumer prints "+lines, func() (bool, string) {
				return strings.Contains(out.String(), lines), out.String() + producer.String()
			})
		}
	}
	enter("old\n")
	s.Delete("t")
	s.ToolPrints("topics --create --topic t", "Created")
	enter("one\ntwo\nthree\n")
	s.Check(keyboard.Close())
	s.Await("the producer ends without an error", func() bool { return producer.String() == "exit 0" })
	s.WantEnds("t", 3)
}
