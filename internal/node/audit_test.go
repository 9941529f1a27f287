package node_test

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

func TestChangesAreWrittenToTheAuditTopic(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"audit.topic.enable": "true"}))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if !testcluster.Poll(t, func() bool {
		topics, err := adm.ListTopics(t.Context(), klammapi.AuditTopic)
		return err == nil && topics[klammapi.AuditTopic].Err == nil
	}) {
		t.Fatal("there is no audit topic")
	}
	var got klammapi.Change
	err = records.Consume(t.Context(), c, records.Read{Topic: klammapi.AuditTopic, Partition: -1, Offset: -1, Follow: true}, func(rec *kgo.Record) bool {
		if err := json.Unmarshal(rec.Value, &got); err != nil {
			t.Error(err)
		}
		return false
	})
	if err != nil || got.What != "create topic orders" || got.By != "User:ANONYMOUS" || got.Undo != "klamm topic delete orders" {
		t.Errorf("%+v, %v", got, err)
	}
}
