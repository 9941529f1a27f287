package recovery_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestRemainsAreFoundInFilesThatNoLogUses(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	segment := s.dirs(1, "t-0/*.log")[0]
	data, err := os.ReadFile(segment)
	s.Check(err)
	meta, err := os.ReadFile(filepath.Join(filepath.Dir(segment), logfile.PartitionMeta))
	s.Check(err)
	s.deleteRecords("t", 2)
	tools := s.Ops()
	_, err = tools.PurgeUndo(t.Context(), klammapi.UndoRequest{Topic: "t"})
	s.Check(err)
	places := func() []klammapi.Remnant {
		left, err := tools.Remains(t.Context(), "t", klammapi.RemainsRequest{})
		s.Check(err)
		return left.Places
	}
	s.Await("the erasure", func() bool { return len(places()) == 0 })
	for pattern, want := range map[string]klammapi.Place{
		"t-0/%s.deleted":                    klammapi.InRemoval,
		"t-0/" + logfile.CutPrefix + "1/%s": klammapi.InSetAside,
		"t-0.abc-delete/%s":                 klammapi.InRemoval,
		"t-0.abc-future/%s":                 klammapi.InStray,
		"t-7/%s":                            klammapi.InStray,
		"former-name-0.abc-stray/%s":        klammapi.InStray,
	} {
		file := filepath.Join(segment, "../..", fmt.Sprintf(pattern, filepath.Base(segment)))
		s.Check(os.MkdirAll(filepath.Dir(file), 0o700))
		s.Check(os.WriteFile(filepath.Join(filepath.Dir(file), logfile.PartitionMeta), meta, 0o600))
		for _, content := range [][]byte{data, data[20:]} { // whole and damaged
			s.Check(os.WriteFile(file, content, 0o600))
			if got := places(); len(got) != 1 || got[0].Place != want || !strings.HasPrefix(file, got[0].Where) {
				t.Errorf("with %s the places are %v, want %s", file, got, want)
			}
		}
		s.Check(os.Remove(file))
	}
}

func TestRemainsAreFoundInTheJournal(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	producer := s.First().Client(t)
	for _, key := range []string{"first", "secret"} {
		s.Check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte("v")}).FirstErr())
	}
	s.Check(os.Truncate(s.dirs(1, "t-0/*.log")[0], 0)) // a follower does that to the records of a former leader
	for key, want := range map[string]string{"secret": logfile.JournalName(1), "other": ""} {
		left, err := s.Ops().Remains(t.Context(), "t", klammapi.RemainsRequest{Key: []byte(key)})
		s.Check(err)
		got := ""
		for _, p := range left.Places {
			got += filepath.Base(p.Where)
		}
		if got != want {
			t.Errorf("the key %s is in %v, want %q", key, left.Places, want)
		}
	}
}

// Under 0.5.0 a leader could take back a purge, whose erasure has no leader epochs.
func TestRemainsAreFoundInALogThatHasMissedThePurge(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	topic, err := coord.ReadTopic(t.Context(), s.Engine.Client(), "t")
	s.Check(err)
	purged := coord.UndoSubject{TopicID: topic.ID.String(), Erasure: &coord.Erasure{Starts: []int64{2}, Ends: []int64{2}}}
	path := coord.UndoPath + "/topic-" + purged.TopicID
	s.Check(coord.CreateRecursive(t.Context(), s.Engine.Client(), path, coord.EncodeUndoSubject(purged)))
	left, err := s.Ops().Remains(t.Context(), "t", klammapi.RemainsRequest{})
	s.Check(err)
	if len(left.Places) != 1 || !strings.Contains(left.Places[0].Next, "can read t-0 below offset 2") {
		t.Errorf("the places are %v, want the log", left.Places)
	}
}

func TestTheSearchForRemainsFollowsACLs(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"allow.everyone.if.no.acl.found": "true",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}))
	client := r.Client(t)
	adm := kadm.NewClient(client)
	_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t")
	if err := errors.Join(err, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.TruncateTopic(t.Context(), "t", map[int32]int64{0: 1}); err != nil {
		t.Fatal(err)
	}
	allowOnly(t, adm, kadm.NewACLs().Topics("t"), kadm.OpDescribe)
	allowOnly(t, adm, kadm.NewACLs().Topics("hidden"), kadm.OpCreate)
	allowOnly(t, adm, kadm.NewACLs().Clusters(), kadm.OpClusterAction)
	left, err := c.Remains(t.Context(), "t", klammapi.RemainsRequest{})
	if err != nil || len(left.Places) != 1 || !strings.HasPrefix(left.Places[0].Where, "t-0/") {
		t.Errorf("%v, %v; want a file without its log dir", left, err)
	}
	for topic, key := range map[string][]byte{"t": {}, "hidden": nil} {
		if _, err := c.Remains(t.Context(), topic, klammapi.RemainsRequest{Key: key}); !ops.Denied.Is(err) {
			t.Errorf("topic %s: %v, want a refusal", topic, err)
		}
	}
}
