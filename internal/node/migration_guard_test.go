package node_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// Writes of clients are rejected with the reason while the cluster migrates to KRaft, and accepted when the migration
// is rolled back. Writes of brokers and reads of clients continue.
func TestChangesAreRefusedWhileTheClusterMigratesToKRaft(t *testing.T) {
	client := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	}), client)
	adm := kadm.NewClient(r.Client(t))
	if created, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil || created.Err != nil {
		t.Fatal(err, created.Err)
	}
	value := "1000"
	changes := map[string]func() (message string, err error){
		"a config": func() (message string, err error) {
			res, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &value}}, "t")
			return res[0].ErrMessage, errors.Join(err, res[0].Err)
		},
		"a quota": func() (message string, err error) {
			user := "u"
			res, err := adm.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
			}})
			return res[0].ErrMessage, errors.Join(err, res[0].Err)
		},
		"a user": func() (message string, err error) {
			res, err := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "u", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "x"}})
			return res["u"].ErrMessage, errors.Join(err, res["u"].Err)
		},
		"a rule": func() (message string, err error) {
			res, err := adm.CreateACLs(t.Context(), kadm.NewACLs().Topics("t").Operations(kadm.OpRead).Allow("User:u").AllowHosts().ResourcePatternType(kadm.ACLPatternLiteral))
			return res[0].ErrMessage, errors.Join(err, res[0].Err)
		},
	}
	put(t, client, coord.MigrationPath, `{"version":0,"kraft_controller_id":3000,"kraft_controller_epoch":5,"kraft_metadata_offset":1,"kraft_metadata_epoch":1}`)
	if !testcluster.Poll(t, func() bool { return strings.Contains(r.Log.String(), "rejecting changes to configs") }) {
		t.Fatalf("the broker has not noticed:\n%s", r.Log)
	}
	for what, change := range changes {
		const reason = "/migration shows that the cluster is migrating to KRaft (controller 3000, epoch 5): klamm cannot take part in a migration; finish it or roll it back"
		if text, err := change(); !errors.Is(err, kerr.StaleControllerEpoch) || !strings.HasSuffix(text, reason) {
			t.Errorf("%s: %v, %q", what, err, text)
		}
	}
	if topics, err := adm.ListTopics(t.Context(), "t"); err != nil || !topics.Has("t") {
		t.Errorf("a look: %v, %v", topics, err)
	}
	if _, err := client.Multi(t.Context(), coord.Delete(coord.MigrationPath, coord.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	if !testcluster.Poll(t, func() bool { return strings.Contains(r.Log.String(), "accepting changes again") }) {
		t.Fatalf("the broker has not noticed:\n%s", r.Log)
	}
	for what, change := range changes {
		if text, err := change(); err != nil {
			t.Errorf("%s: %v, %q", what, err, text)
		}
	}
}
