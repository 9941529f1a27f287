package kafkatool

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/textfile"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var logDirsTool = tool{name: "kafka-log-dirs.sh", does: "print the contents of the log dirs of brokers", clientID: "log-dirs-tool",
	check: func(a *arguments) error { return a.require("describe") }, run: describeLogDirs, options: []option{
		bootstrapOption, configOption, {name: "describe", help: "Describe the log dirs."},
		{name: "broker-list", arg: "ids", help: "Brokers, separated by commas."}, {name: "topic-list", arg: "topics", help: "Topics, separated by commas."},
	}}

type (
	dirPartition struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
	logDir struct {
		Partitions []dirPartition `json:"partitions"`
		Error      *string        `json:"error"`
		LogDir     string         `json:"logDir"`
	}
	brokerDirs struct {
		Broker  int32    `json:"broker"`
		LogDirs []logDir `json:"logDirs"`
	}
)

func describeLogDirs(c *call) error {
	list := func(option string) []string { return textfile.List(c.value(option)) }
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	topics, ids := list("topic-list"), brokers.NodeIDs()
	if named := list("broker-list"); len(named) > 0 {
		if ids, err = numbers(strings.Join(named, ",")); err != nil {
			return err
		}
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if missing := slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(brokers.NodeIDs(), id) }); len(missing) > 0 {
		return says("ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s", join(missing, ","), join(brokers.NodeIDs(), ","))
	}
	c.printf("Querying brokers for log directories information\n")
	out := struct {
		Brokers []brokerDirs `json:"brokers"`
		Version int          `json:"version"`
	}{Brokers: []brokerDirs{}, Version: 1}
	for _, id := range ids {
		dirs, err := c.adm.DescribeBrokerLogDirs(c, id, nil)
		if err != nil {
			return fmt.Errorf("broker %d: %w", id, err)
		}
		b := brokerDirs{Broker: id, LogDirs: []logDir{}}
		for _, d := range dirs.Sorted() {
			dir := logDir{LogDir: d.Dir, Partitions: []dirPartition{}}
			if code, ok := errors.AsType[*kerr.Error](d.Err); ok {
				dir.Error = kmsg.StringPtr(exceptionClass(code))
			}
			for _, p := range d.Topics.Sorted() {
				if len(topics) == 0 || slices.Contains(topics, p.Topic) {
					dir.Partitions = append(dir.Partitions, dirPartition{fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Size, p.OffsetLag, p.IsFuture})
				}
			}
			b.LogDirs = append(b.LogDirs, dir)
		}
		out.Brokers = append(out.Brokers, b)
	}
	c.printf("Received log directory information from brokers %s\n", join(ids, ","))
	c.printf("%s\n", compactJSON(out))
	return nil
}
