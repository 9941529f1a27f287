package node_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
)

// spoilt are nodes with malformed data or a future format. The log must contain their paths.
var spoilt = map[string]string{
	"/brokers/ids/7":                           `{"version":5`,
	"/brokers/topics/nonsense":                 `nonsense`,
	"/brokers/topics/list":                     `[1,2]`,
	"/brokers/topics/state/partitions/0/state": `{"leader":"x"}`,
	"/config/topics/nonsense2":                 `{`,
	"/config/brokers/1":                        `[]`,
	"/config/users/someone":                    `"`,
	"/config/clients/someone":                  `{"version":1,"config":7}`,
	"/config/changes/config_change_0000000000": `?`,
	"/admin/reassign_partitions":               `{"version":1,"partitions":[{"topic":1}]}`,
	"/admin/preferred_replica_election":        `]`,
	"/latest_producer_id_block":                `{"version":1}`,
}

// denied are nodes that the broker may not read.
var denied = []string{
	"/brokers/ids/8", "/brokers/topics/secret", "/brokers/topics/secretstate/partitions/0/state", "/config/topics/secretconfig",
	"/admin/delete_topics/secretmarker",
}

// A broker starts and becomes the controller although any node may be malformed, in a future format or unreadable. It
// logs the path of each such node and continues without it. When the node is repaired, the broker uses it.
func TestABrokerLivesWithNodesThatItCannotRead(t *testing.T) {
	testsize.SkipInSample(t, "it waits ten seconds for a timeout")
	engine := memstore.New()
	client := engine.Client()
	for _, path := range coord.PersistentPaths() {
		put(t, client, path, "")
	}
	for _, path := range denied {
		put(t, client, path, `{"version":1}`)
	}
	for _, topic := range []string{"state", "secretstate"} {
		put(t, client, "/brokers/topics/"+topic, `{"version":1,"partitions":{"0":[1]}}`)
	}
	for path, data := range spoilt {
		put(t, client, path, data)
	}
	put(t, client, coord.FeaturePath, `{"version":99}`)
	cfg := testbroker.Config(t, t.TempDir(), nil)
	broker := engine.Client()
	broker.Deny(denied...)
	r := testbroker.Begin(t, node.Options{Config: cfg, Coordination: testbroker.Coordination(broker)})
	t.Parallel() // only now, because the start waits ten seconds for the topics that the controller cannot read
	r.AwaitStart(t)
	logged := func(paths ...string) {
		t.Helper()
		for _, path := range paths {
			if !testcluster.Poll(t, func() bool { return strings.Contains(r.Log.String(), path) }) {
				t.Errorf("the log does not name %s", path)
			}
		}
	}
	var paths []string
	for path := range spoilt {
		if path != coord.ProducerIDBlockPath {
			paths = append(paths, path)
		}
	}
	logged(append(paths, denied...)...)
	works := func(topic string, opts ...kgo.Opt) error {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		cl := r.Client(t, append(opts, kgo.DefaultProduceTopic(topic))...)
		if created, err := kadm.NewClient(cl).CreateTopic(ctx, 2, 1, nil, topic); err != nil || created.Err != nil {
			return errors.Join(err, created.Err)
		}
		return cl.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr()
	}
	if err := works("good", kgo.DisableIdempotentWrite()); err != nil {
		t.Fatalf("a new topic: %v\n%s", err, r.Log)
	}

	// The same faults occur while the broker is the controller.
	put(t, client, "/brokers/ids/9", `{"version":0}`)
	put(t, client, "/brokers/topics/later", `{"version":3,"partitions":{"x":[1]}}`)
	put(t, client, "/config/changes/config_change_0000000001", `{"version":3}`)
	put(t, client, "/isr_change_notification/isr_change_0000000002", `{"version":1,"partitions":{}}`)
	put(t, client, "/log_dir_event_notification/log_dir_event_0000000002", `{"version":1}`)
	put(t, client, "/admin/reassign_partitions", `{}`)
	logged("/brokers/ids/9", "/brokers/topics/later", "config_change_0000000001", "isr_change_0000000002", "log_dir_event_0000000002")
	if err := works("better", kgo.DisableIdempotentWrite()); err != nil {
		t.Fatalf("a new topic: %v\n%s", err, r.Log)
	}

	// The controller refuses to delete topics while /config/brokers/1 is damaged, because that node can protect them.
	// The other damaged nodes do not prevent the deletion.
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.DeleteTopic(t.Context(), "better"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("delete while the broker's settings are unknown: %v", err)
	}
	put(t, client, "/config/brokers/1", `{"version":1,"config":{"deletion.protection.topics":"better"}}`)
	put(t, client, "/config/changes/config_change_0000001000", string(coord.EncodeConfigChange("brokers/1")))
	var err error
	testcluster.Poll(t, func() bool {
		_, err = adm.DeleteTopic(t.Context(), "good")
		return !errors.Is(err, kerr.PolicyViolation)
	})
	if err != nil {
		t.Errorf("delete: %v", err)
	}
	if _, err := adm.DeleteTopic(t.Context(), "better"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("delete a topic that the broker's settings protect: %v", err)
	}

	// Producer ids must not be allocated twice, so there are none until the last block can be read.
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if err := r.Client(t, kgo.DefaultProduceTopic("better")).ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err == nil {
		t.Error("a producer got an id")
	}
	logged(coord.ProducerIDBlockPath)
	put(t, client, coord.ProducerIDBlockPath, `{"version":1,"broker":1,"block_start":"0","block_end":"999"}`)
	if err := works("idempotent"); err != nil {
		t.Errorf("with producer ids: %v", err)
	}
	put(t, client, "/brokers/topics/state/partitions/0/state", `{"controller_epoch":0,"leader":1,"version":1,"leader_epoch":0,"isr":[1]}`)
	put(t, client, "/brokers/topics/later", `{"version":1,"partitions":{"0":[1]}}`)
	for _, topic := range []string{"state", "later"} {
		if !testcluster.Poll(t, func() bool {
			topics, err := kadm.NewClient(r.Client(t)).ListTopics(t.Context(), topic)
			return err == nil && len(topics[topic].Partitions) == 1 && topics[topic].Partitions[0].Leader == 1
		}) {
			t.Errorf("topic %s was not taken up when its node was mended\n%s", topic, r.Log)
		}
	}
	if n := strings.Count(r.Log.String(), "\n"); n > 400 {
		t.Errorf("%d lines were logged: something repeats\n%.4000s", n, r.Log)
	}
}

// The controller cannot work without some nodes. The broker logs which node is unreadable, and becomes the controller
// when the node is repaired.
func TestABrokerWaitsUntilTheNodesOfTheElectionAreReadable(t *testing.T) {
	for path, mend := range map[string]coord.Op{
		coord.ControllerPath:      coord.Delete(coord.ControllerPath, coord.AnyVersion),
		coord.ControllerEpochPath: coord.Set(coord.ControllerEpochPath, []byte("4"), coord.AnyVersion),
	} {
		t.Run(path[1:], func(t *testing.T) {
			t.Parallel()
			client := memstore.New().Client()
			put(t, client, path, "nonsense")
			r := testbroker.Begin(t, node.Options{Config: testbroker.Config(t, t.TempDir(), nil), Coordination: testbroker.Coordination(client)})
			if !testcluster.Poll(t, func() bool { return strings.Contains(r.Log.String(), "decode "+path+": ") }) {
				t.Fatalf("the log does not name %s:\n%s", path, r.Log)
			}
			if _, err := client.Multi(t.Context(), mend); err != nil {
				t.Fatal(err)
			}
			if !testcluster.Poll(t, func() bool {
				id, err := coord.ActiveController(t.Context(), client)
				return err == nil && id == 1
			}) {
				t.Errorf("the broker did not become the controller:\n%s", r.Log)
			}
			if n := strings.Count(r.Log.String(), "\n"); n > 100 {
				t.Errorf("%d lines were logged: something repeats\n%.4000s", n, r.Log)
			}
		})
	}
}

// A broker does not start if it cannot check that the cluster is its own.
func TestABrokerDoesNotStartWithoutAClusterIDThatCanBeRead(t *testing.T) {
	client := memstore.New().Client()
	put(t, client, coord.ClusterIDPath, `{"version":"1"}`)
	err := node.Run(t.Context(), node.Options{Config: testbroker.Config(t, t.TempDir(), nil), Log: quietLog(), Coordination: testbroker.Coordination(client)})
	if err == nil || !strings.Contains(err.Error(), `decode /cluster/id: id is missing in "{\"version\":\"1\"}"`) {
		t.Errorf("the broker ended with %v", err)
	}
}

// When a cluster begins to migrate to KRaft, no klamm broker is elected any longer, and the brokers log the reason.
func TestABrokerIsNotElectedWhileTheClusterMigratesToKRaft(t *testing.T) {
	client := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), client)
	put(t, client, coord.MigrationPath, `{"version":0,"kraft_controller_id":3000,"kraft_controller_epoch":5,"kraft_metadata_offset":1,"kraft_metadata_epoch":1}`)
	if _, err := client.Multi(t.Context(), coord.Delete(coord.ControllerPath, coord.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	if !testcluster.Poll(t, func() bool {
		return strings.Contains(r.Log.String(), "/migration shows that the cluster is migrating to KRaft (controller 3000, epoch 5)")
	}) {
		t.Errorf("the log does not have the reason:\n%s", r.Log)
	}
	if n, err := client.Get(t.Context(), coord.ControllerPath); !errors.Is(err, coord.ErrNoNode) {
		t.Errorf("a controller was elected: %s, %v", n.Data, err)
	}
}

// put writes a node with its parents, and replaces an existing one.
func put(t *testing.T, s coord.Store, path, data string) {
	t.Helper()
	_, err := s.Multi(t.Context(), coord.Set(path, []byte(data), coord.AnyVersion))
	if errors.Is(err, coord.ErrNoNode) { // in one step, because a broker deletes notifications at once
		err = coord.EnsurePath(t.Context(), s, path, []byte(data))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func quietLog() *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestReadinessReportsRulesThatCannotBeRead(t *testing.T) {
	for data, reported := range map[string]bool{`{`: true, `{"version":1,"acls":[]}`: false} {
		engine := memstore.New()
		put(t, engine.Client(), "/kafka-acl/Topic/orders", data)
		cfg := testbroker.Config(t, t.TempDir(), map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"})
		r := testbroker.Begin(t, node.Options{Config: cfg, Coordination: testbroker.Coordination(engine.Client())})
		r.AwaitStart(t)
		if _, body := r.Get(t, "/readyz"); strings.Contains(body, "ACLs cannot be read") != reported {
			t.Errorf("/readyz with the node %s:\n%s", data, body)
		}
	}
}
