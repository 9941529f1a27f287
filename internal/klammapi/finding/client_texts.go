package finding

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// This file has the words for the problems of clients: what has happened, and the next step.

type steps = []klammapi.NextStep

func say(format string, args ...any) steps { return steps{{Text: fmt.Sprintf(format, args...)}} }

func (j clientJudge) explain(r *klammapi.ClientReport, s klammapi.Symptom) (what string, next steps) {
	switch s.Kind {
	case klammapi.WrongProtocol:
		return explainProtocol(s)
	case klammapi.LoginFailed:
		return explainLogin(r.User(), s)
	case klammapi.Denied:
		return j.explainDenial(r, s)
	case klammapi.TopicMissing:
		return j.explainMissing(r, s)
	case klammapi.Rejected:
		return explainRejection(s)
	case klammapi.GivesUp:
		return explainGivingUp(s)
	case klammapi.Fenced:
		return j.explainFencing(s)
	case klammapi.LeavesGroup:
		return explainLeaving(s)
	case klammapi.StalePosition:
		return explainStalePosition(s)
	case klammapi.Throttled:
		return explainThrottle(s)
	}
	return fmt.Sprintf("A broker of a later release reports: %s.", s.Cause), nil
}

// subjectOf returns "topic orders", or "a topic that you may not describe".
func subjectOf(s klammapi.Symptom) string {
	kind := strings.ReplaceAll(s.Resource, "-", " ")
	switch {
	case s.Resource == "cluster":
		return "the cluster"
	case s.Resource == klammapi.SchemaResource && s.Subject == "*":
		return "all subjects"
	case s.Subject == "":
		return "a " + kind + " that you may not describe"
	}
	return kind + " " + shell.Word(s.Subject)
}

// because returns a detail as the end of a sentence.
func because(detail string) string {
	if detail == "" {
		return "."
	}
	return ": " + strings.TrimSuffix(detail, ".") + "."
}

func explainProtocol(s klammapi.Symptom) (string, steps) {
	listener := subjectOf(s)
	setProtocol := say("Set security.protocol=%s in the client, or give it the port of another listener.", s.Wanted)
	if s.Expired != "" {
		return "Its TLS handshake fails" + because(s.Expired), say("Renew that certificate as in docs/guide/certificates.md.")
	}
	switch s.Cause {
	case klammapi.UsesTLS:
		return "It uses TLS, but " + listener + " has none.", setProtocol
	case klammapi.LacksTLS:
		return "It does not use TLS, which " + listener + " needs.", setProtocol
	case klammapi.UsesSASL:
		return "It tries to log in with SASL, but " + listener + " has none.", setProtocol
	case klammapi.LacksSASL:
		return "It does not log in with SASL, which " + listener + " needs.",
			say("Set security.protocol=%s in the client, with its credentials and an sasl.mechanism of these: %s.",
				s.Wanted, s.Detail)
	case klammapi.CertificateRefused:
		return "Its certificate is refused at " + listener + because(s.Detail),
			say("Give the client a valid certificate from a CA that the listener trusts.")
	case klammapi.CertificateDistrust:
		return "It rejects the certificate of " + listener + because(s.Detail),
			say("Give the client the CA of the brokers, and an address that their certificates name.")
	}
	return "Its TLS handshake with " + listener + " fails" + because(s.Detail),
		say("The client's log has the reason. Often it does not trust the CA of the brokers, or uses an address that their " +
			"certificates do not name.")
}

func explainLogin(user string, s klammapi.Symptom) (string, steps) {
	listener := subjectOf(s)
	switch s.Cause {
	case klammapi.WrongPassword:
		next := say("Give the client the password of %s.", user)
		if s.Wanted != "PLAIN" { // those passwords are in the broker's file
			next = append(next, klammapi.NextStep{Text: "If that is lost, set a new one for all its clients:",
				Command: shell.Command("klamm user password", user)})
		}
		return fmt.Sprintf("It logs in at %s as %s, with a wrong password.", listener, user), next
	case klammapi.UnknownUser:
		next := say("Correct the user name in the client. It is not shown, because it may be a password.")
		if s.Wanted != "PLAIN" {
			next = append(next, klammapi.NextStep{Text: "These users exist:", Command: "klamm user list"})
		}
		return fmt.Sprintf("It logs in at %s with %s, as a user that does not exist.", listener, s.Wanted), next
	case klammapi.WrongMechanism:
		return "It uses the wrong SASL mechanism at " + listener + because(s.Detail),
			say("Set sasl.mechanism in the client to one of these: %s.", s.Wanted)
	}
	return "Its login at " + listener + " is refused" + because(s.Detail),
		say("Give the client a valid token or ticket. The broker's log has each refusal.")
}

func (j clientJudge) explainMissing(r *klammapi.ClientReport, s klammapi.Symptom) (string, steps) {
	what := "It asks for " + subjectOf(s) + ", which does not exist."
	create := klammapi.NextStep{Command: shell.Command("klamm topic create", s.Subject)}
	nearest := spelling.Nearest(s.Subject, j.Topics)
	switch {
	case s.Subject == "":
		return what, say("Ask somebody who may describe it.")
	case slices.Contains(j.Trash, s.Subject):
		undo := klammapi.NextStep{Command: shell.Command("klamm undo", s.Subject)}
		return "It asks for " + subjectOf(s) + ", which was deleted.", steps{undo}
	case cluster.ValidateTopicName(s.Subject) != nil:
		return what + " No topic can have that name.", say("Correct the name in the client.")
	case strings.HasPrefix(r.ID, sourceTask): // its next table would wait, too
		create.Text = "Otherwise:"
		return what, append(say("To let Kafka Connect create the topics of this connector, set its "+
			"topic.creation.default.partitions and topic.creation.default.replication.factor."), create)
	case nearest != "":
		create.Text = "Otherwise:"
		return what, append(say("If it means %s, correct the name in the client.", nearest), create)
	}
	return what, steps{create}
}

func explainRejection(s klammapi.Symptom) (string, steps) {
	what := "Its batches for " + subjectOf(s) + " are rejected"
	switch {
	case s.Subject == "":
		return what + ".", say("Ask somebody who may describe it.")
	case s.Setting != "":
		roomy := int64(1) << bits.Len64(uint64(s.Value)) // the next batch may be a little larger
		raise := shell.Command("klamm config set", "topic/"+s.Subject, fmt.Sprint(s.Setting, "=", roomy))
		return fmt.Sprintf("%s: the largest had %d bytes, and %s is %.0f.", what, s.Value, s.Setting, s.Limit),
			steps{{Text: "Send smaller records, or:", Command: raise}}
	case s.Cause == klammapi.TooLarge:
		return what + because(s.Detail), say("Send smaller batches.")
	case s.Cause == klammapi.LacksKey:
		return what + ": a record has no key, and the topic has cleanup.policy=compact.", say("Give each record a key.")
	case s.Cause == klammapi.LacksSchema:
		reason, _, _ := strings.Cut(s.Detail, ". ")
		return what + because(reason), steps{{Command: "klamm schema list", Text: "Give it a serializer with this " +
			"cluster's schema.registry.url and the topic's subject name strategy. The registered schemas:"}}
	case s.Cause == klammapi.BadTimestamp:
		return what + because(s.Detail), steps{
			{Text: "Correct the client's clock or its timestamps, which are in milliseconds."},
			{Text: "The limits are message.timestamp.before.max.ms and message.timestamp.after.max.ms:",
				Command: shell.Command("klamm config describe", "topic/"+s.Subject)},
		}
	}
	return what + because(s.Detail),
		say("The client sends batches that are not valid for this topic. Check its compression, and update its library.")
}

func explainGivingUp(s klammapi.Symptom) (string, steps) {
	return fmt.Sprintf("It reports that it failed to deliver %s, after a timeout or an error.",
			klammapi.Plural(int(s.Records), "record")),
		say("Its log or the callback of send has the reason. After a timeout, check its network, and raise " +
			"delivery.timeout.ms, or max.block.ms and buffer.memory.")
}

func (j clientJudge) explainFencing(s klammapi.Symptom) (string, steps) {
	var hosts []string // the other instance may have another client id
	for _, r := range j.all {
		for _, other := range r.Symptoms {
			if other.SymptomKey == s.SymptomKey && other.Detail == s.Detail {
				hosts = union(hosts, other.Hosts)
			}
		}
	}
	where := strings.Join(hosts, " and ")
	if s.Resource == "group" {
		return fmt.Sprintf("It keeps being fenced in %s, at %s. Two members have the group.instance.id %s.",
			subjectOf(s), where, shell.Word(s.Detail)), say("Give each instance its own group.instance.id.")
	}
	what := fmt.Sprintf("It keeps being fenced with %s, at %s.", subjectOf(s), where)
	return what + " Two producers have that id, or its transactions time out.",
		say("Give each instance its own transactional.id. If each has its own, raise transaction.timeout.ms.")
}

func explainLeaving(s klammapi.Symptom) (string, steps) {
	const effect = " Each time, the group rebalances, and some records are consumed again."
	if s.Cause == klammapi.Removed {
		what := "Its members keep being removed from " + subjectOf(s) + ", because they time out."
		return what + effect, say("Raise session.timeout.ms, or shorten the pauses of the application. If it is slow to " +
			"join in a rebalance, raise max.poll.interval.ms.")
	}
	what := "Its members keep leaving and rejoining " + subjectOf(s)
	if s.Detail != "" {
		what += ". The client's reason is " + shell.Word(s.Detail)
	}
	return what + "." + effect,
		say("The usual cause is too much time between two polls. Raise max.poll.interval.ms, or process fewer " +
			"records at a time.")
}

func explainStalePosition(s klammapi.Symptom) (string, steps) {
	what := "Its commits for " + subjectOf(s) + " are refused. It is not a group member, and has not fetched the " +
		"committed offsets since a restore, a loss of records or an offset reset, so it may be skipping records."
	next := say("Restart it, so that it continues at the committed offsets.")
	if s.Subject != "" {
		next = append(next, steps{{Text: "If it stores its offsets elsewhere, correct them there, and accept its commits:",
			Command: shell.Command("klamm group reset-offsets", s.Subject, shell.Option("--topic", "TOPIC"),
				shell.Option("--to-earliest"))}}...)
	}
	return what, next
}

func explainThrottle(s klammapi.Symptom) (string, steps) {
	limit := fmt.Sprint(s.Limit)
	if strings.HasSuffix(s.Subject, "_byte_rate") {
		limit = klammapi.Bytes(s.Limit).String() + "/s"
	}
	what := fmt.Sprintf("It is throttled, because its quota %s is %s at each broker.", s.Subject, limit)
	if s.Setting == "" {
		return what, steps{{Command: "klamm quota list"}}
	}
	return what, steps{{Text: "To double that:", Command: klammapi.QuotaCommand(s.Setting, s.Subject, 2*s.Limit)}}
}
