package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/wait"
)

// A plan can name a log dir for each replica (KIP-113). The texts are those of Kafka 3.9.1, except for errors.

const (
	dirThrottleOption = "replica-alter-log-dirs-throttle"
	dirThrottle       = "replica.alter.log.dirs.io.max.bytes.per.second"
)

// dirMove is a replica with the log dir that it shall be in.
type dirMove struct {
	topic             string
	partition, broker int32
	dir               string
}

func (m dirMove) String() string { return fmt.Sprintf("%s-%d-%d", m.topic, m.partition, m.broker) }

func (m dirMove) set() kadm.TopicsSet { return kadm.TopicsSet{m.topic: {m.partition: {}}} }

func (p plan) dirMoves() (moves []dirMove) {
	for _, x := range p.Partitions {
		for i, dir := range x.LogDirs {
			if dir != anyDir {
				moves = append(moves, dirMove{x.Topic, x.Partition, x.Replicas[i], dir})
			}
		}
	}
	slices.SortStableFunc(moves, func(a, b dirMove) int { return cmp.Compare(a.broker, b.broker) })
	return moves
}

func (c *call) throttleDirMoves(moves []dirMove, rate int64) error {
	brokers := map[int32]bool{}
	for _, m := range moves {
		brokers[m.broker] = true
	}
	for id := range brokers {
		if err := altered(c.adm.AlterBrokerConfigs(c, []kadm.AlterConfig{set(dirThrottle, strconv.FormatInt(rate, 10))}, id)); err != nil {
			return err
		}
	}
	c.printf("The replica-alter-dir throttle limit was set to %d B/s\n", rate)
	return nil
}

// checkDirs returns an error if a broker does not have the log dir of a move. Kafka's tool finds that out after it has
// started the reassignment. A user who may not list the dirs is not stopped.
func (c *call) checkDirs(moves []dirMove) error {
	dirs := map[int32][]string{}
	for _, m := range moves {
		if _, asked := dirs[m.broker]; !asked {
			described, _ := c.adm.DescribeBrokerLogDirs(c, m.broker, m.set())
			dirs[m.broker] = slices.Sorted(maps.Keys(described))
		}
		if known := dirs[m.broker]; len(known) > 0 && !slices.Contains(known, m.dir) {
			return says("%sLogDirNotFoundException: Broker %d has no log dir %s. Use \"any\" or one of: %s", kafkaErrors, m.broker, m.dir, strings.Join(known, ", "))
		}
	}
	return nil
}

// startDirMoves starts the moves. It retries until --timeout if a broker does not have its replica yet.
func (c *call) startDirMoves(moves []dirMove) error {
	timeout := time.Duration(min(c.number("timeout", 10_000), math.MaxInt32)) * time.Millisecond
	retrying, cancel := context.WithTimeout(c, timeout)
	defer cancel()
	for attempt := 0; len(moves) > 0; attempt++ {
		var waiting []dirMove
		for _, m := range moves {
			resp, err := c.adm.AlterBrokerReplicaLogDirs(c, m.broker, kadm.AlterReplicaLogDirsReq{m.dir: m.set()})
			switch err = cmp.Or(err, resp[m.topic][m.partition].Err); {
			case errors.Is(err, kerr.ReplicaNotAvailable), errors.Is(err, kerr.NotLeaderForPartition):
				waiting = append(waiting, m)
			case err != nil:
				return says("Failed to alter dir for %s: %s", m, exception(err, ""))
			default:
				c.printf("Successfully started moving log directory to %s for replica %s-%d with broker %d \n", m.dir, m.topic, m.partition, m.broker)
			}
		}
		if moves = waiting; len(moves) > 0 && !wait.Sleep(retrying, backoff(attempt)) {
			return says("The replicas %v do not exist yet. Repeat the command with --additional to move them to their log dirs.", moves)
		}
	}
	return nil
}

// dirsOf returns the log dirs of a replica and of its unfinished copy. Each is "" if there is none.
func (c *call) dirsOf(m dirMove) (current, future string, _ error) {
	dirs, err := c.adm.DescribeBrokerLogDirs(c, m.broker, m.set())
	for name, dir := range dirs {
		if p, found := dir.Topics.Lookup(m.topic, m.partition); p.IsFuture {
			future = name
		} else if found {
			current = name
		}
	}
	return current, future, err
}

// verifyDirMoves prints the states of the moves, and reports whether a replica is still being copied.
func (c *call) verifyDirMoves(moves []dirMove) (copying bool, _ error) {
	for _, m := range moves {
		current, future, err := c.dirsOf(m)
		replica := fmt.Sprintf("Partition %s-%d on broker %d", m.topic, m.partition, m.broker)
		switch {
		case err != nil:
			return false, err
		case future == m.dir:
			c.printf("Reassignment of replica %s is still in progress.\n", m)
		case future != "":
			c.printf("%s is being moved to log dir %s instead of %s.\n", replica, future, m.dir)
		case current == m.dir:
			c.printf("Reassignment of replica %s completed successfully.\n", m)
		case current == "":
			c.printf("Partition %s-%d is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.\n", m.topic, m.partition, m.broker)
		default:
			c.printf("%s is not being moved from log dir %s to %s.\n", replica, current, m.dir)
		}
		copying = copying || future != ""
	}
	return copying, nil
}

// cancelDirMoves ends running moves by asking for the dirs that the replicas are in.
func (c *call) cancelDirMoves(moves []dirMove) error {
	var back []dirMove
	for _, m := range moves {
		current, future, err := c.dirsOf(m)
		if err != nil {
			return err
		}
		if m.dir = current; current != "" && future != "" {
			back = append(back, m)
		}
	}
	if len(back) == 0 {
		c.printf("None of the specified partition moves are active.")
	}
	return c.startDirMoves(back)
}
