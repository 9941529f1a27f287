//go:build interop

package interop

import (
	"encoding/json"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const withEscapes = "pay\x1b[2J\a\rments"

func TestPastedCommandsShowTheGroupThatTheyName(t *testing.T) {
	t.Parallel()
	groups := []string{"--help", `it's  a: klamm topic list \`, "my app $(echo x)", withEscapes, strings.Repeat("very long ", 12)}
	b := startGroupBroker(t)
	b.topics("--create", "--topic", "orders", "--partitions", "1").ok(t)
	commandInput(t, numbers(0, 11_000), testcluster.Binary(), "produce", "orders", "-b", b.Addr).ok(t) // enough lag for a finding
	committer := client(t, b, datedCommits())
	oldest := []kmsg.OffsetCommitRequestTopic{{Topic: "orders",
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Timestamp: time.Now().Add(-time.Hour).UnixMilli()}}}}
	// paste returns the groups that the commands in a text show.
	paste := func(text, pattern string, unescape func(string) string) (shown []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			script := `at=$1; klamm() { "$0" -b "$at" -o json "$@"; }; ` + unescape(m[1])
			var group struct{ Name string }
			if err := json.Unmarshal([]byte(command(t, "bash", "-c", script, testcluster.Binary(), b.Addr).ok(t)), &group); err != nil {
				t.Fatalf("%s: %v", m[1], err)
			}
			shown = append(shown, group.Name)
		}
		return slices.Sorted(slices.Values(shown))
	}
	for _, group := range groups {
		commit := kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: oldest}
		resp, err := commit.RequestWith(t.Context(), committer)
		if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("commit: %+v, %v", resp, err)
		}
		var page string
		testcluster.Await(t, "the group has a page", func() (bool, string) {
			_, page = b.Get("/groups/" + url.PathEscape(group))
			return strings.Contains(page, ">klamm group describe"), page
		})
		if shown := paste(page, `>(klamm group describe[^<]*)`, html.UnescapeString); !slices.Equal(shown, []string{group}) {
			t.Errorf("the command on the page of %q shows %q", group, shown)
		}
	}
	report := b.klamm("doctor", "-b", b.Addr).stdout
	if shown := paste(report, `next: (klamm .*group describe.*)`, strings.TrimSpace); !slices.Equal(shown, groups) {
		t.Errorf("the doctor's commands show %q:\n%s", shown, report)
	}
}

func TestCommandsPassNoEscapeCodesOfNamesToTheTerminal(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1")
	b.topics("--create", "--topic", "orders", "--partitions", "1").ok(t)
	producer := client(t, b, kgo.TransactionalID(withEscapes), kgo.ClientID(withEscapes), kgo.TransactionTimeout(10*time.Minute))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var oldest kadm.Offsets
	oldest.AddOffset("orders", 0, 0, -1)
	if err := kadm.NewClient(producer).CommitAllOffsets(t.Context(), withEscapes, oldest); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"txn list", "txn show NAME", "txn show pay", "txn abort NAME --dry-run", "topic show orders",
		"topic delete orders --dry-run", "group list -o name", "group show NAME", "group show pay",
		"group seek NAME --to 1 --yes", "group delete NAME --yes", "user create NAME", "user create NAME",
		"user password pay", "quota set user=NAME produce=1MB/s", "audit",
	} {
		r := b.klamm(strings.Split(strings.ReplaceAll(line, "NAME", withEscapes)+" -b "+b.Addr, " ")...)
		if out := r.stdout + r.stderr; strings.ContainsAny(out, "\x1b\a\r") || !strings.Contains(out, "[2J") {
			t.Errorf("klamm %s does not print the name without its escape codes: %q", line, out)
		}
	}
}

// datedCommits makes a client send version 1 of OffsetCommit, which alone has the time of the commit. A group with a
// recent commit counts as running, and gets no finding.
func datedCommits() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 1)
	return kgo.MaxVersions(versions)
}
