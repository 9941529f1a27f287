package tools_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/cli"
)

// slowAnswer is the keyboard of a person who only types when told to.
type slowAnswer struct {
	asked chan<- struct{}
	typed <-chan string
}

func (a slowAnswer) Read(p []byte) (int, error) {
	select {
	case a.asked <- struct{}{}:
		return copy(p, <-a.typed+"\n"), nil
	case <-a.typed:
		return 0, io.EOF
	}
}

// answerAfter runs a command at a terminal, and calls meanwhile while its question waits.
func (u user) answerAfter(line string, meanwhile func(), answer string) (code int, output string) {
	u.t.Helper()
	asked, typed, ended := make(chan struct{}), make(chan string, 1), make(chan int, 1)
	defer close(typed)
	var out testbroker.Buffer
	u.env.Interactive, u.env.Stdin, u.env.Stdout, u.env.Stderr = true, slowAnswer{asked, typed}, &out, &out
	go func() { ended <- cli.Main(u.ctx, shell.Words(line), u.env, "test") }()
	select {
	case <-asked:
	case code := <-ended:
		u.t.Fatalf("%s: exit code %d without a question:\n%s", line, code, out.String())
	}
	meanwhile()
	typed <- answer
	return <-ended, out.String()
}

// commandSite is one broker with an authorizer, and a user of the command line.
type commandSite struct {
	*testbroker.Cluster
	user
}

func newCommandSite(t *testing.T) commandSite {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"auto.create.topics.enable": "false", "super.users": "User:ANONYMOUS",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "log.trash.retention.ms": "3600000"}
	c.Start(1)
	return commandSite{c, userOf(t, c.First().Addr)}
}

// fill creates a topic with three records.
func (s commandSite) fill(topic string) {
	s.Create(topic, []int32{1})
	s.Produce(topic, 0)
}

// lastEntry returns the id of the newest undo entry.
func (s commandSite) lastEntry() string {
	ids, _ := s.run("undo list -o name", 0)
	return strings.Fields(ids)[0]
}

func TestAnAnswerChangesNothingIfTheClusterHasChangedSinceItsQuestion(t *testing.T) {
	// A step is a command, or one of the words fill, delete and replace for topic t, or source to fill topic u.
	const (
		replaced = "topic t was deleted and created again"
		commit   = "group reset-offsets g --topic t --to-offset 1 --yes"
		advance  = "group reset-offsets g --topic t --to-offset 2 --yes"
		offsets  = "the offsets of group g have changed"
	)
	for _, c := range []struct{ before, line, meanwhile, answer, reason string }{
		{"", "topic truncate t", "replace", "y", replaced},
		{"", "topic truncate t --offsets 0:2 --purge", "replace", "y", replaced},
		{"", "topic delete t", "replace", "y", replaced},
		{"", "topic delete t* --purge", "replace", "t*", replaced},
		{"", "topic delete t", "config set topic/t trash.retention.ms=0 --yes", "y", "a restore within"},
		{"", "topic alter t --partitions 3", "replace", "y", replaced},
		{"", "topic add-partitions t --num 1", "replace", "y", replaced},
		{"", "topic alter t cleanup.policy=compact", "replace", "y", replaced},
		{"", "config set topic/t cleanup.policy=compact", "topic alter t cleanup.policy=compact,delete --yes", "y",
			"the setting cleanup.policy was changed to"},
		{"source", "topic copy u t", "replace", "y", replaced},
		{commit, "group delete g", advance, "y", offsets},
		{commit, "group delete-offsets g t", advance, "y", offsets},
		{commit, "group reset-offsets g --to-latest --save FILE", advance, "y", offsets},
		{commit, "group reset-offsets g --to-latest", "replace", "y", replaced},
		{"user create bob", "user delete bob", "acl allow bob read topic t", "y", "the ACLs to delete with user bob"},
		{"replace", "trash restore t --swap", "replace", "y", "the topics named t in the trash have changed"},
		{"replace", "trash restore ID --swap", "replace", "y", replaced},
		{"delete", "undo t", "fill", "y", "topic t was created"},
		{"delete", "trash purge t", "trash restore t --yes; delete", "t", "topic t was restored or purged"},
		{"topic truncate t --offsets 0:1 --yes", "undo apply ID", "topic alter t retention.bytes=1 --yes", "y",
			"another change"},
		{"topic truncate t --offsets 0:1 --yes", "undo purge ID", "topic truncate t --yes", "t", "another change"},
	} {
		t.Run(c.line, func(t *testing.T) {
			s := newCommandSite(t)
			take := func(steps string) {
				for step := range strings.SplitSeq(steps, "; ") {
					switch step {
					case "":
					case "fill":
						s.fill("t")
					case "source":
						s.fill("u")
					case "delete":
						s.Delete("t")
					case "replace":
						s.Delete("t")
						s.fill("t")
					default:
						s.run(step, 0)
					}
				}
			}
			s.fill("t")
			take(c.before)
			file := filepath.Join(t.TempDir(), "offsets.json")
			line := strings.Replace(c.line, "FILE", file, 1)
			if start, end, hasID := strings.Cut(line, "ID"); hasID { // other cases have no entry
				line = start + s.lastEntry() + end
			}
			var before string
			code, out := s.answerAfter(line, func() { take(c.meanwhile); before = s.state() }, c.answer)
			if code != 1 || !strings.Contains(out, c.reason) || !strings.Contains(out, "Run it again") {
				t.Errorf("exit code %d, want 1 and %q:\n%s", code, c.reason, out)
			}
			if after := s.state(); after != before {
				t.Errorf("the answer has changed the cluster from\n%s\nto\n%s", before, after)
			}
			if _, err := os.Stat(file); err == nil {
				t.Error("the saved offsets are in the way of the next run")
			}
		})
	}
}

// state describes what the commands could change.
func (s commandSite) state() string {
	c, ctx := s.Ops(), s.ctx
	ids, err := c.TopicIDs(ctx, []string{"t"})
	s.Check(err)
	committed, _ := c.Committed(ctx, "g") // most cases have no group
	all := []any{ids, committed}
	if ids["t"] != "" {
		topic, err := c.Topic(ctx, "t")
		s.Check(err)
		for _, p := range topic.Partitions {
			all = append(all, p.First, p.Next)
		}
		all = append(all, topic.Settings)
	}
	for _, line := range []string{"undo list -o name", "user list -o name", "acl list"} {
		out, _ := s.run(line, 0)
		all = append(all, out)
	}
	return fmt.Sprintln(all...)
}

func TestATruncationByOffsetsKeepsLaterRecordsAndItsUndoNamesTheResets(t *testing.T) {
	s := newCommandSite(t)
	s.fill("t")
	s.run("topic truncate t --offsets 0:1 --before 1h", 2, "--before does not go with --offsets")
	s.run("topic truncate t --offsets 0 --yes", 2, "PARTITION:OFFSET")
	s.run("group reset-offsets g --topic t --to-earliest --yes", 0)
	code, out := s.answerAfter("topic truncate t --offsets 0:2", func() { s.Produce("t", 0) }, "y")
	if code != 0 || !strings.Contains(out, "Deleted 2 records of t.") {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	id := s.lastEntry()
	s.AwaitFinding("unread-records-hidden", true) // the controller notes such groups in the background
	s.run("group reset-offsets g --to-latest --yes", 0, "Undo: klamm group reset-offsets g --to")
	_, out = s.run("undo apply "+id+" --yes", 0)
	_, reset, _ := strings.Cut(out, "run this:\n")
	if !strings.HasPrefix(reset, "klamm group reset-offsets g --to") {
		t.Fatalf("the undo names no reset:\n%s", out)
	}
	s.run(strings.TrimSpace(reset)+" --yes", 0)
}

func TestAPrincipalMeansItsUser(t *testing.T) {
	s := newCommandSite(t)
	s.run("user create User:", 2, "NAME is empty")
	s.run("user create User:bob --consumer t", 0, "User:bob can authenticate")
	s.run("user create bob", 1, "exists already")
	s.run("user password User:bob", 0, "User:bob has a new password")
	if names, _ := s.run("user list -o name", 0); names != "bob\n" {
		t.Errorf("the users are %q", names)
	}
	s.run("user delete User:bob --yes", 0, "User:bob can no longer authenticate", "Removed")
	s.run("user list", 0, "No user has a password")
}

func TestAThrottleIsReadLikeOtherRates(t *testing.T) {
	s := newCommandSite(t)
	s.run("reassign throttle '20 MB/s' --dry-run", 0, "at most 20")
	s.run("reassign throttle 0 --dry-run", 2, "a rate above 0")
}
