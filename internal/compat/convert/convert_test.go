package convert

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"klamm/internal/compat/kraft"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/scram"
)

type ids = []cluster.BrokerID

var (
	topicID = cluster.TopicID{1}
	t0      = cluster.TopicPartition{Topic: "t"}
)

// stopped is a cluster of three brokers with one partition, which broker 2 has led.
type stopped struct {
	direction Direction
	*kraft.Image
	*kraft.Partition
	reports []Report
	nodes   tree // more of them, for ToKRaft
}

func newStopped(direction Direction) *stopped {
	c := &stopped{direction: direction, Image: kraft.NewImage(), nodes: tree{},
		Partition: &kraft.Partition{Replicas: ids{1, 2, 3}, ISR: ids{1, 2, 3}, Leader: 2, LeaderEpoch: 5}}
	c.Features[cluster.MetadataVersion], c.Topics["t"] = 33, &kraft.Topic{ID: topicID, Partitions: map[int32]*kraft.Partition{0: c.Partition}}
	for id := range cluster.BrokerID(3) {
		c.reports = append(c.reports, Report{Direction: direction, Node: id + 1, ClusterID: "c", IsBroker: true, Quorum: ids{1, 2, 3}, Clean: true,
			Replicas: []Replica{{TopicPartition: t0, ID: topicID, Epoch: 5}}})
	}
	return c
}

func encoded(password string) (string, error) { return "encryptedPassword:" + password, nil }

func decoded(stored string) (string, error) {
	if stored == "encryptedPassword:other" {
		return "", errors.New("another secret")
	}
	return strings.TrimPrefix(stored, "encryptedPassword:"), nil
}

// state returns a copy of the present state.
func (c *stopped) state(at kraft.Position) *State {
	if c.direction == FromKRaft {
		return StateOfLog(&kraft.Replay{Image: c.Image, End: at}, ids{1, 2, 3})
	}
	nodes, _ := (&Plan{ClusterID: "c", Image: c.Image, Epoch: 8}).Tree(encoded, 1000)
	for path, data := range c.nodes {
		nodes = append(nodes, coord.Node{Path: path, Data: data})
	}
	s, _ := StateOfTree(nodes, decoded)
	s.Position, s.Holders = at, ids{1, 2, 3}
	return s
}

func (c *stopped) decide() (*Plan, error) {
	for i, r := range c.reports {
		if r.State == nil {
			r.State = c.state(kraft.Position{Epoch: 8, Offset: 100})
		}
		c.reports[i], _ = DecodeReport(r.Encode())
	}
	return Decide(c.direction, c.reports)
}

func (c *stopped) setting(kind kraft.ResourceType, name, key, value string) {
	kraft.Set(c.Configs, kraft.Resource{Type: kind, Name: name}, key, value)
}

func (c *stopped) crashed(brokers ...int) {
	for _, id := range brokers {
		c.reports[id-1].Clean = false
	}
}

func TestDecisions(t *testing.T) {
	const both = Direction("")
	for _, c := range []struct {
		name      string
		direction Direction
		prepare   func(*stopped)
		want      string // parts of the outcome, separated by |
	}{
		{"the leader has the longest log", both, func(*stopped) {}, "isr [2] leader -1 epoch 6|controller epoch 9"},
		{"the newest copy counts", both, func(c *stopped) {
			c.reports[0].State, c.reports[1].State = c.state(kraft.Position{Epoch: 7, Offset: 200}), c.state(kraft.Position{Epoch: 8, Offset: 99})
			c.ISR, c.Leader = ids{3}, 3
		}, "isr [3]|from 3"},
		{"copies at the same position differ", both, func(c *stopped) {
			c.reports[0].State = c.state(kraft.Position{Epoch: 8, Offset: 100})
			c.NextProducerID = 1000
		}, "refused|have read different states"},
		{"a holder of the state is missing", both, func(c *stopped) { c.Replicas, c.ISR, c.reports = ids{2}, ids{2}, c.reports[1:] }, "the reports of the nodes [1] are missing"},
		{"a broker with replicas is missing", both, func(c *stopped) { c.Replicas = ids{1, 2, 4} }, "the reports of the nodes [4] are missing"},
		{"a report of another cluster", both, func(c *stopped) { c.reports[2].ClusterID = "d" }, "refused|node 3 to cluster d"},
		{"each broker would be a cluster", both, func(c *stopped) { c.reports[1].Quorum = ids{2} }, "refused|would not form one cluster"},
		{"a log is newer than the state", both, func(c *stopped) { c.reports[0].Replicas[0].Epoch = 6 }, "refused|t-0 on broker 1"},
		{"the leader has crashed", both, func(c *stopped) { c.crashed(2) }, "isr [1 3]"},
		{"the leader has the log of a former topic", both, func(c *stopped) { c.reports[1].Replicas[0].ID[0]++ }, "isr [1 3]|are set aside: t-0 on broker 2"},

		{"all have crashed", ToKRaft, func(c *stopped) { c.crashed(1, 2, 3) }, "refused|stop it cleanly: t-0"},
		{"the only replica has crashed", ToKRaft, func(c *stopped) { c.Replicas, c.ISR = ids{2}, ids{2}; c.crashed(2) }, "isr [2]|Kafka continues with what is there: broker 2"},
		{"the only replica is lost", ToKRaft, func(c *stopped) {
			c.Replicas, c.ISR, c.reports[1].Replicas[0].Place, c.reports[1].Replicas[0].Missing = ids{2}, ids{2}, Nowhere, cluster.AllMissing
		}, "refused|t-0"},
		{"the leader is in doubt", ToKRaft, func(c *stopped) { c.reports[1].Replicas[0].Missing = cluster.EndMissing }, "isr [1 3]"},
		{"the leader's log is still in the trash", ToKRaft, func(c *stopped) { c.reports[1].Replicas[0].Place = Trashed }, "isr [1 3]"},
		{"the leader has never had a record", ToKRaft, func(c *stopped) { c.reports[1].Replicas = nil }, "isr [2]"},
		{"the state was restored", ToKRaft, func(c *stopped) {
			c.nodes[coord.PartitionStatePath(t0)] = coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 5, ISR: c.ISR, Restored: true})
		}, "refused|t-0"},
		{"a log dir is an older copy", ToKRaft, func(c *stopped) {
			c.nodes[coord.KlammBrokerPath(1)], c.reports[0].LogDirs = coord.EncodeKlammBroker(coord.KlammBroker{LogDirs: []string{"b"}}), []string{"a"}
		}, "refused|older copy|broker 1"},
		{"a log dir was replaced before", ToKRaft, func(c *stopped) {
			c.nodes[coord.KlammBrokerPath(1)], c.reports[0].LogDirs = coord.EncodeKlammBroker(coord.KlammBroker{LogDirs: []string{"a", "replaced:b"}}), []string{"a"}
		}, "isr [2]"},
		{"a deletion", ToKRaft, func(c *stopped) { c.nodes[coord.DeleteTopicPath("t")] = nil }, "refused|being deleted"},
		{"a topic without an id", ToKRaft, func(c *stopped) { c.Topics["t"].ID = cluster.TopicID{} }, "refused|no ids"},
		{"a damaged rule", ToKRaft, func(c *stopped) { c.nodes["/kafka-acl/Topic/t"] = []byte("{") }, "refused|/kafka-acl/Topic/t"},
		{"a password of another secret", ToKRaft, func(c *stopped) { c.setting(kraft.BrokerResource, "1", "listener.name.a.ssl.key.password", "other") }, "refused|password.encoder.secret"},
		{"settings", ToKRaft, func(c *stopped) {
			for key, value := range map[string]string{"segment.bytes": "100", "message.format.version": "2.8", "message.timestamp.difference.max.ms": "5", "message.timestamp.after.max.ms": "6"} {
				c.setting(kraft.TopicResource, "t", key, value)
			}
			c.setting(kraft.BrokerResource, "", "log.trash.retention.ms", "1")
			c.nodes[coord.TopicSettingsPath("t")] = coord.EncodeTopicSettings(coord.TopicSettings{TopicID: topicID, Config: map[string]string{"deletion.protection": "true"}})
		}, "settings map[{2 t}:map[message.timestamp.after.max.ms:6 message.timestamp.before.max.ms:5 segment.bytes:1048576]]|deletion.protection of topic t|log.trash.retention.ms of all brokers"},
		{"a setting that Kafka cannot read", ToKRaft, func(c *stopped) {
			c.setting(kraft.TopicResource, "t", "leader.replication.throttled.replicas", strings.Repeat("0:1,", 8192)+"0:2")
		}, "refused|32,767 bytes|leader.replication.throttled.replicas of topic t"},
		{"streams groups", ToKRaft, func(c *stopped) { c.reports[1].StreamsGroups = []string{"app"} },
			"streams.version:1|Kafka 4.2 or later: app"},
		{"Kafka 4.0 can start", ToKRaft, func(*stopped) {}, "features map[group.version:1 metadata.version:21 transaction.version:2]"},
		{"share groups", ToKRaft, func(c *stopped) { c.Topics[cluster.ShareStateTopic] = &kraft.Topic{ID: cluster.TopicID{2}} }, "share.version:1|Kafka 4.2"},

		{"all have crashed", FromKRaft, func(c *stopped) { c.crashed(1, 2, 3) }, "isr [1 2 3]|undecided false"},
		{"the leader has no directory", FromKRaft, func(c *stopped) { c.reports[1].Replicas = nil }, "isr [1 3]"},
		{"the last in-sync replica has none", FromKRaft, func(c *stopped) { c.ISR, c.reports[1].Replicas = ids{2}, nil }, "undecided true"},
		{"one eligible replica", FromKRaft, func(c *stopped) { c.ISR, c.Leader, c.Eligible, c.LastKnown = nil, -1, ids{3}, ids{3} }, "isr [3]|undecided false"},
		{"two eligible replicas", FromKRaft, func(c *stopped) { c.ISR, c.Leader, c.Eligible = nil, -1, ids{3, 1} }, "isr [1 3]|undecided true"},
		{"only a last known one", FromKRaft, func(c *stopped) { c.ISR, c.Leader, c.LastKnown = nil, -1, ids{3} }, "undecided true"},
		{"a reassignment", FromKRaft, func(c *stopped) { c.Adding = ids{3} }, "refused|being reassigned"},
		{"a log dir is missing", FromKRaft, func(c *stopped) { c.LogDirs[3] = []kraft.UUID{{7}} }, "refused|broker 3"},
		{"a controller would be a member of etcd", FromKRaft, func(c *stopped) { c.reports[2].IsBroker = false }, "refused|must be brokers|node 3"},
		{"later features", FromKRaft, func(c *stopped) { c.Features[cluster.MetadataVersion], c.Features["x"] = 34, 1 }, "refused|metadata.version=34, x=1"},
		{"a migration from ZooKeeper", FromKRaft, func(c *stopped) { c.FromZooKeeper = true }, "refused|not finished"},
		{"tiered storage", FromKRaft, func(c *stopped) { c.setting(kraft.TopicResource, "t", "remote.storage.enable", "true") }, "refused|tiered storage"},
		{"a value that klamm would replace", FromKRaft, func(c *stopped) { c.setting(kraft.TopicResource, "t", "cleanup.policy", "keep") }, "refused|cleanup.policy"},
		{"a password without a secret", FromKRaft, func(c *stopped) {
			c.setting(kraft.BrokerResource, "1", "listener.name.a.ssl.key.password", "p")
		}, "ssl.key.password:p"},
		{"a password, and a secret on one broker", FromKRaft, func(c *stopped) {
			c.setting(kraft.BrokerResource, "1", "listener.name.a.ssl.key.password", "p")
			c.reports[0].HasSecret = true
		}, "refused|password.encoder.secret"},
		{"a rule that denies what klamm cannot keep", FromKRaft, func(c *stopped) {
			c.ACLs[kraft.UUID{1}] = kraft.ACL{ResourceType: 3, Name: "a/b", PatternType: 3, Principal: "User:a", Host: "a/8", Operation: 3, Permission: 2}
		}, "refused|a/b"},
		{"an ACL without which all may read", FromKRaft, func(c *stopped) {
			c.ACLs[kraft.UUID{1}] = kraft.ACL{ResourceType: 3, Name: "a/b", PatternType: 3, Principal: "User:a", Host: "a/8", Operation: 3, Permission: 3}
			c.reports[1].AllowsEveryone = true
		}, "refused|open to all|a/b"},
		{"what klamm lacks", FromKRaft, func(c *stopped) {
			c.ACLs[kraft.UUID{1}] = kraft.ACL{ResourceType: 3, Name: "a/b", PatternType: 3, Principal: "User:a", Host: "a/8", Operation: 3, Permission: 3}
			c.setting(kraft.GroupResource, "g", "streams.num.standby.replicas", "1")
			c.setting(kraft.GroupResource, "g", "share.isolation.level", "read_committed")
			c.setting(kraft.MetricsResource, "m", "interval.ms", "1000")
			c.setting(kraft.MetricsResource, "m", "match", "client_id=(?!a).*")
			c.setting(kraft.GroupResource, "g", "of.a.later.release", "1")
		}, "settings map[{32 g}:map[share.isolation.level:read_committed streams.num.standby.replicas:1]]|a/b|left out: m (Illegal client matching pattern|release of group g"},
	} {
		for _, direction := range []Direction{ToKRaft, FromKRaft} {
			if c.direction != both && c.direction != direction {
				continue
			}
			s := newStopped(direction)
			c.prepare(s)
			plan, err := s.decide()
			got := fmt.Sprint(err)
			if refused := (*RefusedError)(nil); errors.As(err, &refused) {
				got = "refused: " + got
			} else if err == nil {
				p := plan.Image.Topics["t"].Partitions[0]
				got = fmt.Sprintf("isr %v leader %d epoch %d, undecided %t, controller epoch %d, from %d, features %v, settings %v, notes %q",
					p.ISR, p.Leader, p.LeaderEpoch, plan.undecided[t0], plan.Epoch, plan.From, plan.Image.Features, plan.Image.Configs, plan.Notes)
			}
			for want := range strings.SplitSeq(c.want, "|") {
				if !strings.Contains(got, want) {
					t.Errorf("%s, %s: %q is missing in\n%s", direction, c.name, want, got)
				}
			}
		}
	}
}

// Names that are no elements of a path are the hard part.
func TestAnImageSurvivesTheTree(t *testing.T) {
	c := newStopped(ToKRaft)
	c.NextProducerID = 3000
	for _, name := range []string{"a/b c~*", "<default>", "ü%2F"} {
		named := kraft.QuotaName{Is: kraft.Named, Name: name}
		for _, e := range []kraft.QuotaEntity{{User: named}, {Client: named}, {User: kraft.QuotaName{Is: kraft.Default}, Client: named}} {
			c.Quotas[e] = map[string]float64{"producer_byte_rate": 1e12, "request_percentage": 0.25}
		}
		c.Credentials[kraft.Login{User: name, Mechanism: scram.SHA512.Code}] = kraft.Credential(scram.SHA512.FromSalted([]byte("p"), []byte(name), 4096))
		c.Tokens[fmt.Sprint(len(name))] = kraft.Token{Owner: "User:" + name, Requester: "User:r", Renewers: []string{"User:" + name}, IssuedMs: 1, MaxMs: 3, ExpiryMs: 2}
		c.setting(kraft.GroupResource, name, "consumer.session.timeout.ms", "50000")
		c.setting(kraft.MetricsResource, name, "match", "client_id=till-.*")
	}
	c.Quotas[kraft.QuotaEntity{IP: kraft.QuotaName{Is: kraft.Named, Name: "::1"}}] = map[string]float64{"connection_creation_rate": 0}
	c.setting(kraft.GroupResource, "..", "consumer.session.timeout.ms", "50000")
	c.setting(kraft.MetricsResource, "..", "metrics", "*")
	c.setting(kraft.BrokerResource, "", "log.retention.ms", "-1")
	c.setting(kraft.BrokerResource, "2", "listener.name.a.ssl.key.password", "secret")
	plan, err := c.decide()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(c.Image, plan.Image, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(kraft.Image{}, "Features", "Topics")); diff != "" || len(plan.Notes) > 0 {
		t.Error(diff, plan.Notes)
	}
}

func TestACLsForNamesWithASlashMigrateInBothDirections(t *testing.T) {
	for _, direction := range []Direction{ToKRaft, FromKRaft} {
		c := newStopped(direction)
		for i, name := range []string{"a/b", "a%2Fb", "/"} {
			c.ACLs[kraft.UUID{byte(i + 1)}] = kraft.ACL{ResourceType: 3, Name: name, PatternType: int8(3 + i/2),
				Principal: "User:a", Host: "*", Operation: 3, Permission: 2}
		}
		plan, err := c.decide()
		if err != nil {
			t.Fatal(err)
		}
		byName := cmpopts.SortSlices(func(a, b kraft.ACL) bool { return a.Name < b.Name })
		if diff := cmp.Diff(slices.Collect(maps.Values(c.ACLs)), slices.Collect(maps.Values(plan.Image.ACLs)), byName); diff != "" {
			t.Error(direction, diff)
		}
		nodes, err := plan.Tree(encoded, 1000)
		if err != nil || !slices.ContainsFunc(nodes, func(n coord.Node) bool { return n.Path == coord.ClusterVersionPath }) {
			t.Errorf("earlier releases would use the tree, and ignore its ACLs: %v", err)
		}
	}
}

func TestGeneratedBrokerIDsAreNotGeneratedAgain(t *testing.T) {
	c := newStopped(FromKRaft)
	c.Replicas = ids{1, 1002, 500_000}
	nodes, err := (&Plan{Image: c.Image}).Tree(encoded, 1000)
	versions := map[string]int32{}
	for _, n := range nodes {
		versions[n.Path] = n.Stat.Version
	}
	if got := versions[coord.BrokerSequencePath]; got != 2 || err != nil {
		t.Errorf("the last generated id is number %d, %v", got, err)
	}
}

func TestASeparateControllerIsComparedWithTheBrokers(t *testing.T) {
	c, strict := newStopped(ToKRaft), map[string]string{"default.replication.factor": "3", "min.insync.replicas": "2"}
	c.setting(kraft.BrokerResource, "", "min.insync.replicas", "2") // it holds in both programs
	plan := &Plan{Image: c.Image}
	broker := Settings{Direction: ToKRaft, Node: KafkaNode{IsBroker: true}, Klamm: strict}
	there := Settings{Direction: ToKRaft}.Differences(plan, []Report{{IsBroker: true, Settings: broker.ForReport()}})
	controller := Settings{Direction: FromKRaft, Kafka: strict}
	back := Settings{Direction: FromKRaft, Node: broker.Node}.Differences(plan, []Report{{Settings: controller.ForReport()}})
	const want = "[default.replication.factor changes from 3 to 1, which can weaken durability]"
	if fmt.Sprint(there) != want || fmt.Sprint(back[len(back)-1:]) != want {
		t.Errorf("to Kafka %v, and back %v", there, back)
	}
}
