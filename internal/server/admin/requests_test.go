package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/server/audit"
	"klamm/internal/storage/producer"
)

func TestEveryRowIsCompleteAndChangesNeedALogin(t *testing.T) {
	seen := map[string]transport{}
	for _, row := range slices.Concat(table[:]...) {
		if row.over == 0 || row.needs == 0 || row.handle == nil || row.about == "" {
			t.Errorf("%s: the row is not complete", row.path)
		}
		if row.over&web != 0 && (row.needs == altersCluster || row.needs == deletesTopic) {
			t.Errorf("%s: the web API has no login, so it only reads", row.path)
		}
		if seen[row.path]&row.over != 0 {
			t.Errorf("%s has two rows for one transport", row.path)
		}
		seen[row.path] |= row.over
	}
}

// The workers of the brokers give a handler no rights to check, so each of their rows must be for brokers only.
func TestAClientReachesNeitherTheRequestsNorTheWorkersOfBrokers(t *testing.T) {
	s := New(Options{})
	for n, rows := range table {
		workers := klammapi.Workers(n)
		ofBrokers := workers == klammapi.BackupWorkers || workers == klammapi.MergeWorkers ||
			workers == klammapi.RegistryLeaderWorkers
		for _, row := range rows {
			if (row.needs == isBroker) != ofBrokers {
				t.Errorf("%s has permission %d and workers %d", row.path, row.needs, workers)
			}
			if !ofBrokers {
				continue
			}
			if got := s.Workers(row.path, true); got != workers {
				t.Errorf("%s: a broker gets workers %d, want %d", row.path, got, workers)
			}
			if got := s.Workers(row.path, false); got != klammapi.SharedWorkers {
				t.Errorf("%s: a client gets workers %d", row.path, got)
			}
			if status, body := s.Answer(t.Context(), klammapi.Call{Path: row.path}); status != http.StatusNotFound {
				t.Errorf("%s: a client gets %d %s", row.path, status, body)
			}
		}
	}
}

// The server has no parts, so a handler that ran would crash.
func TestAClientWithoutRightsReachesNoHandlerThatNeedsThem(t *testing.T) {
	s := New(Options{Audit: audit.New(audit.Options{Log: slog.New(slog.DiscardHandler), HasTopic: func() bool { return false }})})
	for _, path := range []string{"/status", "/quotas", "/connections", "/rule-uses", "/storage", "/sizes", "/etcd-members", "/noted-logs",
		"/topics/t/writers", "/controller/move", "/brokers/5/leftovers", "/deletions/t/without/5"} {
		call := klammapi.Call{Path: path, Sees: func(string) bool { return false }, Alters: func() bool { return false }}
		if status, answer := s.Answer(t.Context(), call); status != http.StatusForbidden {
			t.Errorf("%s: %d %s", path, status, answer)
		}
	}
	var refused []string
	for _, c := range s.Audit.Queued(func(c *klammapi.Change) bool { return c.Refused != "" }, 10) {
		refused = append(refused, c.What)
	}
	slices.Sort(refused)
	if want := []string{"finish the deletion of topic t without broker 5", "forget broker 5", "move the controller"}; !slices.Equal(refused, want) {
		t.Errorf("the audit has %q, want %q", refused, want)
	}
	for _, path := range []string{"", "/findings", "/status/", "/topics/t", "/waiting/x"} {
		if status, answer := s.Answer(t.Context(), klammapi.Call{Path: path}); status != http.StatusNotFound {
			t.Errorf("%q: %d %s", path, status, answer)
		}
	}
}

func TestOpenTransactionsNameOnlyWhatTheClientMayDescribe(t *testing.T) {
	open := []replica.OpenTransaction{
		{TP: cluster.TopicPartition{Topic: "secret"}, OpenTxn: producer.OpenTxn{TransactionalID: "mine"}},
		{TP: cluster.TopicPartition{Topic: "public"}, OpenTxn: producer.OpenTxn{TransactionalID: "secret"}},
	}
	for seesAll, want := range map[bool]int{false: 0, true: 2} {
		sees := func(name string) bool { return seesAll || name != "secret" }
		if text := fmt.Sprint(transactionViews(open, klammapi.Call{Sees: sees, SeesTransaction: sees})); strings.Count(text, "secret") != want {
			t.Errorf("everything allowed: %v: %s", seesAll, text)
		}
	}
}
