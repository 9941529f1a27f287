package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// This file has the next steps for a client that the ACLs deny. An ACL for one name and one operation would only get
// many applications to their next denial, or to their next deployment, which generates other names.

func (j clientJudge) explainDenial(r *klammapi.ClientReport, s klammapi.Symptom) (string, steps) {
	what := fmt.Sprintf("It is denied %s on %s.", strings.ToUpper(strings.ReplaceAll(s.Operation, "-", "_")), subjectOf(s))
	switch {
	case s.Subject == "":
		return what, say("Ask somebody who may describe it.")
	case s.Denies != nil:
		remove := klammapi.NextStep{Text: "If that ACL is wrong:", Command: s.Denies.RemoveCommand()}
		return what + " An ACL says: " + s.Denies.Sentence() + ".", steps{remove}
	case s.Blocked:
		return what + " An ACL denies that.", say("Ask somebody who may describe the cluster for that ACL.")
	}
	if whole, found := j.grantFor(r, s); found {
		return what, steps{whole}
	}
	exact := klammapi.Rule{Principal: r.Principal, Kind: s.Resource, Name: s.Subject}
	if s.Resource == "cluster" {
		exact.Name = "kafka-cluster"
	}
	next := allowSteps(exact, s)
	prefix, isGenerated := klammapi.FixedPrefix(exact.Name)
	const generatedMin = 8 // people number their topics, as in orders-2
	switch {
	case !isGenerated || s.Resource == "topic" && len(s.Subject)-len(prefix) < generatedMin:
		return what, next
	case strings.Trim(prefix, "-_.") == "":
		return what, append(say("If the name is generated, give it a fixed prefix in the client, and allow that."), next...)
	}
	all := exact
	all.Name, all.Prefix = prefix, true
	if next[0].Command != "" {
		next = steps{{Text: "For this name alone:", Command: next[0].Command}}
	}
	return what + " The name looks generated, so the next one may differ.", slices.Compact(append(allowSteps(all, s), next...))
}

// allowSteps returns the commands for an ACL that only lacks its operation.
func allowSteps(rule klammapi.Rule, s klammapi.Symptom) steps {
	allow := func(text, operation string) klammapi.NextStep {
		if rule.Operation = operation; rule.AddCommand() == "" {
			return klammapi.NextStep{Text: "No ACL can have this name. Correct it in the client."}
		}
		return klammapi.NextStep{Text: text, Command: rule.AddCommand()}
	}
	// A client first looks for its leader or its coordinator. DESCRIBE alone would only get it to its next denial.
	switch {
	case !s.Looking:
		return steps{allow("", s.Operation)}
	case s.Resource == "topic":
		return steps{allow("For a producer:", "write"), allow("For a consumer:", "read")}
	case s.Resource == "group":
		return steps{allow("For a consumer:", "read"), allow("For a monitoring tool:", "describe")}
	}
	return steps{allow("", "write")}
}

// The beginnings of the client ids of a source connector: for its records, and for its topics and transactions.
const sourceTask, sourceAdmin = "connector-producer-", "connector-adminclient-"

// In these patterns, the first group is the application.id of Kafka Streams, or the group.id of Connect's workers.
var (
	streamsClient      = lazy.Regexp(`^(.+?)(-\*)?-(StreamThread|StateUpdater)-`)
	streamsTransaction = lazy.Regexp(`^(.+)-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}-\d+$`)
	workerClient       = lazy.Regexp(`^(.+)-(shared-admin|configs|configs-leader|offsets|statuses)$`)
	workerTopic        = lazy.Regexp(`^(.+)-(configs?|offsets?|status|statuses)$`)
)

// tableTopic matches Debezium's TOPIC_PREFIX.SCHEMA.TABLE.
var tableTopic = lazy.Regexp(`^(.+\.)[^.]+\.[^.]+$`)

func isStreamsTopic(topic string) bool {
	return strings.HasSuffix(topic, "-changelog") || klammapi.IsRepartitionTopic(topic)
}

// grantFor returns the option that gives a denied client all that its framework needs. The names only suggest an id, so
// one counts if its grant really ends the denial.
func (j clientJudge) grantFor(r *klammapi.ClientReport, s klammapi.Symptom) (_ klammapi.NextStep, found bool) {
	step := func(text, option, value string) (klammapi.NextStep, bool) {
		return klammapi.NextStep{Text: text,
			Command: shell.Command("klamm user grant", r.Principal, shell.Option(option, value))}, true
	}
	first := func(match []string) string {
		if match == nil {
			return ""
		}
		return match[1]
	}
	var streams, workers []string
	isSource := strings.HasPrefix(r.ID, sourceTask) || strings.HasPrefix(r.ID, sourceAdmin)
	switch application := first(streamsClient().FindStringSubmatch(r.ID)); {
	case application != "" && s.Resource == "group":
		streams = []string{s.Subject}
	case application != "" && s.Resource == "transactional-id":
		streams = []string{first(streamsTransaction().FindStringSubmatch(s.Subject))}
	case s.Resource == "topic" && isStreamsTopic(s.Subject): // also for its admin client, and for the registry
		streams = append(j.groupsOf(r.Principal), application)
	case workerClient().MatchString(r.ID) && s.Resource != "group": // these clients of a worker have none
		workers = append(j.groupsOf(r.Principal), first(workerClient().FindStringSubmatch(r.ID)),
			first(workerTopic().FindStringSubmatch(s.Subject)), strings.TrimPrefix(s.Subject, klammapi.ConnectLeaderPrefix))
	case isSource && s.Resource == "transactional-id":
		workers = j.groupsOf(r.Principal)
	case isSource && s.Resource == "topic" && tableTopic().MatchString(s.Subject):
		tables := first(tableTopic().FindStringSubmatch(s.Subject)) + "*"
		if (klammapi.Grant{Producer: []string{tables}}).Allows(s.Operation, s.Resource, s.Subject) {
			return step("For the topics of all tables of this connector:", "--producer", tables)
		}
	}
	for _, id := range streams {
		if klammapi.IsPlainName(id) && (klammapi.Grant{Streams: []string{id}}).Allows(s.Operation, s.Resource, s.Subject) {
			return step("For the group, internal topics and transactions of Kafka Streams:", "--streams", id)
		}
	}
	for _, id := range workers {
		if klammapi.IsPlainName(id) && (klammapi.Grant{Connect: []string{id}}).Allows(s.Operation, s.Resource, s.Subject) {
			return step("For the groups, internal topics and transactions of Kafka Connect:", "--connect", id)
		}
	}
	return klammapi.NextStep{}, false
}

// groupsOf returns the groups that the clients of a principal are in, or are denied. The longest is first, because it
// makes the narrowest prefix.
func (j clientJudge) groupsOf(principal string) (groups []string) {
	for _, r := range j.all {
		if r.Principal != principal {
			continue
		}
		groups = append(groups, r.Groups...)
		for _, s := range r.Symptoms {
			if s.Kind == klammapi.Denied && s.Resource == "group" {
				groups = append(groups, s.Subject)
			}
		}
	}
	slices.SortStableFunc(groups, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return groups
}
