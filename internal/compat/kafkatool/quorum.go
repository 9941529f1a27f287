package kafkatool

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

const noControllers = "klamm has no KRaft controllers. 'klamm cluster members' changes the members of its etcd."

var quorumTool = tool{name: "kafka-metadata-quorum.sh", does: "describe the quorum, which in klamm is that of etcd",
	run: describeQuorum, commands: []string{"describe"},
	refused: map[string]string{"add-controller": noControllers, "remove-controller": noControllers},
	check: func(a *arguments) error {
		return cmp.Or(a.exactlyOne("One of --status or --replication must be specified", "status", "replication"),
			a.needs("human-readable", "replication"))
	},
	options: []option{bootstrapOption, configOption, controllerOption,
		{name: "status", help: "Print the leader and the voters."},
		{name: "replication", help: "Print a line for each voter and observer."},
		{name: "human-readable", help: "With --replication: print ages instead of timestamps."},
		{name: "controller-id", short: "i", arg: "id", instead: noControllers},
		{name: "controller-directory-id", short: "d", arg: "id", instead: noControllers},
		{name: "dry-run", instead: noControllers}, {name: "unregister", instead: noControllers},
	}}

type quorumReplica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorum is a response with a leader among its voters.
type quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	leader quorumReplica
	nodes  []kmsg.DescribeQuorumResponseNode
}

func describeQuorum(c *call) error {
	req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
		Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
	resp, err := req.RequestWith(c, c.client())
	switch {
	case tooOld(err): // on ZooKeeper
		text := kafkaErrors + "UnsupportedVersionException: The node does not support DESCRIBE_QUORUM"
		return says("%s\njava.util.concurrent.ExecutionException: %s", text, text)
	case err != nil:
		return err
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return cmp.Or(responseError(resp.ErrorCode, resp.ErrorMessage), errNoAnswer)
	}
	p := resp.Topics[0].Partitions[0]
	at := slices.IndexFunc(p.CurrentVoters, func(r quorumReplica) bool { return r.ReplicaID == p.LeaderID })
	if at < 0 {
		return cmp.Or(responseError(p.ErrorCode, p.ErrorMessage), says("The quorum has no leader."))
	}
	q := quorum{p, p.CurrentVoters[at], resp.Nodes}
	if c.has("status") {
		return c.printQuorumStatus(q)
	}
	c.printQuorumReplicas(q)
	return nil
}

func (c *call) printQuorumStatus(q quorum) error {
	m, err := c.adm.BrokerMetadata(c)
	if err != nil {
		return err
	}
	last := slices.MinFunc(q.CurrentVoters, func(a, b quorumReplica) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
	lagMs := int64(-1)
	if last.LastCaughtUpTimestamp >= 0 {
		lagMs = q.leader.LastCaughtUpTimestamp - last.LastCaughtUpTimestamp
	}
	line := func(name string, value any) { c.printf("%-24s%v\n", name+":", value) }
	line("ClusterId", m.Cluster)
	line("LeaderId", q.LeaderID)
	line("LeaderEpoch", q.LeaderEpoch)
	line("HighWatermark", q.HighWatermark)
	line("MaxFollowerLag", q.leader.LogEndOffset-last.LogEndOffset)
	line("MaxFollowerLagTimeMs", lagMs)
	line("CurrentVoters", q.list(q.CurrentVoters))
	line("CurrentObservers", q.list(q.Observers))
	return nil
}

// list returns replicas as JSON, with the spaces of Kafka's tool.
func (q quorum) list(replicas []quorumReplica) string {
	var all []string
	for _, r := range replicas {
		text := fmt.Sprint(`{"id": `, r.ReplicaID)
		if dir := cluster.TopicID(r.ReplicaDirectoryID); !dir.IsZero() {
			text += fmt.Sprintf(`, "directoryId": "%s"`, dir)
		}
		var endpoints []string
		for _, n := range q.nodes {
			for _, l := range n.Listeners {
				if n.NodeID == r.ReplicaID {
					endpoints = append(endpoints, strconv.Quote(l.Name+"://"+net.JoinHostPort(l.Host, fmt.Sprint(l.Port))))
				}
			}
		}
		if endpoints != nil {
			text += `, "endpoints": [` + strings.Join(endpoints, ", ") + "]"
		}
		all = append(all, text+"}")
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func (c *call) printQuorumReplicas(q quorum) {
	when := func(ms int64) any {
		if ms >= 0 && c.has("human-readable") {
			return fmt.Sprint(c.now().UnixMilli()-ms, " ms ago")
		}
		return ms
	}
	rows := [][]string{{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}}
	add := func(status string, replicas ...quorumReplica) {
		for _, r := range replicas {
			rows = append(rows, cells(r.ReplicaID, cluster.TopicID(r.ReplicaDirectoryID), r.LogEndOffset,
				q.leader.LogEndOffset-r.LogEndOffset, when(r.LastFetchTimestamp), when(r.LastCaughtUpTimestamp), status))
		}
	}
	add("Leader", q.leader)
	add("Follower", slices.DeleteFunc(q.CurrentVoters, func(r quorumReplica) bool { return r.ReplicaID == q.LeaderID })...)
	add("Observer", q.Observers...)
	c.columns(rows)
}
