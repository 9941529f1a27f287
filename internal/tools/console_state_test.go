package tools_test

import (
	"errors"
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// changedSite is a cluster whose console makes changes. It has the topic t with three records on broker 1.
type changedSite struct {
	*testbroker.Cluster
	browser *testbroker.Browser
	client  *ops.Client
	user    user
	marks   int // see awaitBroker
}

func newChangedSite(t *testing.T, brokers int, settings map[string]string) *changedSite {
	c := testbroker.NewCluster(t)
	c.Settings = testbroker.Settings(map[string]string{"web.access": "full", "offsets.topic.num.partitions": "1",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"auto.leader.rebalance.enable": "false", "replica.fetch.wait.max.ms": "50"}, settings)
	for id := range int32(max(brokers, 1)) {
		c.Start(id + 1)
	}
	c.Create("t", []int32{1})
	return &changedSite{Cluster: c, browser: c.First().Browser(t), client: c.Ops(), user: userOf(t, c.First().Addr)}
}

// run runs commands as a shell does, and answers their questions with --yes.
func (s *changedSite) run(lines ...string) {
	s.Helper()
	for _, line := range lines {
		input, words := "", []string{}
		for _, word := range append(shell.Words(line), "&&") {
			switch word {
			case "|": // after echo or printf
				input, words = words[len(words)-1], nil
			case "&&":
				if words[0] == "klamm" {
					words = words[1:]
				}
				words = slices.Insert(words, 2, "--yes")
				for i := range words {
					words[i] = shell.Word(words[i])
				}
				s.user.with(input).run(strings.Join(words, " "), 0)
				input, words = "", nil
			default:
				words = append(words, word)
			}
		}
	}
}

var printedCommand = regexp.MustCompile(`(?s)class="dim break command"[^>]*>(.*?)</code>`)

func commandOf(t *testing.T, preview string) string {
	t.Helper()
	found := printedCommand.FindStringSubmatch(preview)
	if found == nil {
		t.Fatalf("the preview has no command: %s", testbroker.Readable(preview))
	}
	return html.UnescapeString(found[1])
}

// noteOf returns the result of a change above a page.
func noteOf(page string) string {
	note, _, _ := strings.Cut(testbroker.Readable(page), "<main")
	return note
}

// state describes all that the console can change, with a fact on each line.
func (s *changedSite) state() (string, error) {
	var out strings.Builder
	var errs []error
	ctx, c := s.Context(), s.client
	say := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	topics, err := c.Topics(ctx, ops.TopicFilter{})
	errs = append(errs, err)
	for _, topic := range topics {
		r, err := c.Topic(ctx, topic.Name)
		if errs = append(errs, err); err != nil {
			continue
		}
		for _, p := range r.Partitions {
			say("%s-%d has offsets %d to %d", r.Name, p.Partition, p.First, p.Next)
			say("%s-%d is on %v, led by %d", r.Name, p.Partition, []int32(p.Copies), p.Leader)
		}
		for _, key := range slices.Sorted(maps.Keys(r.Settings)) {
			say("%s has %s=%s", r.Name, key, r.Settings[key])
		}
		if r.Protected {
			say("%s is protected", r.Name)
		}
	}
	groups, err := c.GroupNames(ctx)
	errs = append(errs, err)
	for _, group := range slices.Sorted(slices.Values(groups)) {
		offsets, err := c.Committed(ctx, group)
		errs = append(errs, err)
		say("group %s is at %s", group, offsets)
	}
	deleted, err := c.DeletedTopics(ctx)
	errs = append(errs, err)
	for _, d := range deleted {
		say("%s is in the trash", d.Topic)
	}
	deletions, err := c.Deletions(ctx)
	errs = append(errs, err)
	for _, d := range deletions {
		say("%s is being deleted", d.Topic)
	}
	entries, err := c.Undoable(ctx)
	errs = append(errs, err)
	for _, e := range entries.Entries {
		if e.State == "open" && e.Kind == "records" {
			say("records of %s can be brought back", e.Topic)
		}
	}
	rules, err := c.Rules(ctx, "")
	errs = append(errs, err)
	for _, r := range rules {
		say("%s", r.Sentence())
	}
	users, err := c.Users(ctx)
	errs = append(errs, err)
	for _, u := range users {
		say("user %s exists", u.Name)
	}
	quotas, err := c.Quotas(ctx)
	errs = append(errs, err)
	for _, q := range quotas {
		say("%s has %s", q.Who, q.Shown)
	}
	topicRules, _, err := c.TopicRules(ctx)
	errs = append(errs, err)
	for _, r := range topicRules {
		say("the rule %s has %s", r.Pattern, r.Values())
	}
	if s.First().Registry != "" {
		versions, err := c.Registry(schemas.NewCache()).Subjects(ctx, "*", true)
		errs = append(errs, err)
		for _, v := range versions {
			say("subject %s has version %d", v.Subject, v.Version)
		}
	}
	errs = append(errs, s.describeBrokers(say))
	return out.String(), errors.Join(errs...)
}

func (s *changedSite) describeBrokers(say func(string, ...any)) error {
	ctx, c := s.Context(), s.client
	moves, err1 := c.Reassignments(ctx)
	for _, m := range moves {
		say("%s-%d is being reassigned", m.Topic, m.Partition)
	}
	for _, of := range []int32{-1, 1} {
		settings, err := c.BrokerSettings(ctx, of)
		if err != nil {
			return err
		}
		for _, setting := range settings {
			if of < 0 || setting.Own() {
				say("the brokers have %s=%s", setting.Key, setting.Value)
			}
		}
	}
	loggers, err2 := c.Loggers(ctx, 1)
	for _, l := range loggers {
		if l.Level != "INFO" {
			say("%s logs %s", l.Name, l.Level)
		}
	}
	retired, err3 := c.Retired(ctx)
	for _, id := range retired {
		say("broker %d is decommissioned", id)
	}
	controller, err4 := c.Controller(ctx)
	if err4 == nil {
		say("the controller has epoch %d", controller.Epoch)
	}
	return errors.Join(err1, err2, err3, err4)
}

// awaitState waits until the state has some facts, and lacks those that begin with "not ". It returns that state.
func (s *changedSite) awaitState(facts ...string) (state string) {
	s.Helper()
	testcluster.Await(s.T, fmt.Sprintf("%q", facts), func() (_ bool, _ string) {
		var err error
		state, err = s.state()
		return err == nil && !slices.ContainsFunc(facts, func(fact string) bool {
			text, isNegated := strings.CutPrefix(fact, "not ")
			return strings.Contains(state, text) == isNegated
		}), fmt.Sprint(state, err)
	})
	return state
}
