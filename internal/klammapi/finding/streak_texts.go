package finding

import (
	"cmp"
	"fmt"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// This file has the words for lasting refusals: what is refused and why, and the next step.

// refusedThings names what the requests of Kafka's protocol carry.
var refusedThings = map[string]string{"Produce": "batches", "Fetch": "fetches", "OffsetCommit": "commits",
	"TxnOffsetCommit": "commits"}

func (j clientJudge) explainStreak(r *klammapi.ClientReport, s klammapi.Streak) (string, steps) {
	switch {
	case s.Subject == "" && s.Resource != klammapi.RegistryResource:
		return fmt.Sprintf("Its requests for %s are refused (%s).", subjectOf(s.Symptom), s.Code),
			say("Ask somebody who may describe it.")
	case s.Kind == klammapi.RegistryRefuses:
		return j.explainRegistryStreak(r, s)
	}
	what := fmt.Sprintf("Its %s for %s are refused with %s", cmp.Or(refusedThings[s.Operation], s.Operation+" requests"),
		subjectOf(s.Symptom), s.Code)
	partition := fmt.Sprintf("%s-%d", s.Subject, s.Partition)
	doctor := func(text string) steps { return steps{{Text: text, Command: "klamm doctor"}} }
	describe := shell.Command("klamm topic describe", s.Subject)
	message, _, _ := strings.Cut(s.Detail, " klamm doctor") // that is the next step
	switch s.Cause {
	case klammapi.DiskFull:
		return what + because(message), doctor("Free or add disk space. To see the largest topics and your options:")
	case klammapi.OverBudget:
		return what + because(s.Detail), steps{{Command: "klamm rule list",
			Text: "Delete records or topics of that rule, shorten their retention, or ask for a larger budget. To see its usage:"}}
	case klammapi.DiskFails:
		return what + because(cmp.Or(message, "a log dir of "+partition+" has failed")),
			doctor("To see which disk, and what to do:")
	case klammapi.TooFewReplicas:
		return fmt.Sprintf("%s: the ISR of %s has %s, and min.insync.replicas is %d.", what, partition,
				klammapi.Plural(s.InSync, "replica"), s.MinInSync),
			steps{{Text: "Start or repair the brokers whose replicas are outside the ISR:", Command: describe}}
	case klammapi.RegistryUnavailable:
		reason, _, _ := strings.Cut(s.Detail, " Try again") // that is the next step
		return what + because(reason), steps{
			{Text: "Start the brokers that have schema.registry.listen or topic _schemas:", Command: "klamm doctor"},
			{Text: "Or accept all records:", Command: shell.Command("klamm topic alter", s.Subject,
				"confluent.key.schema.validation=false", "confluent.value.schema.validation=false")}}
	case klammapi.NoLeader:
		return fmt.Sprintf("It waits for %s, whose partition %d has no leader.", subjectOf(s.Symptom), s.Partition),
			doctor("To see which brokers the partition needs:")
	case klammapi.WrongLeader:
		return what + ": it keeps sending them to a broker that does not lead " + partition + ".",
			say("Check that each broker has an address of its own in advertised.listeners, and that no load balancer " +
				"spreads them. Otherwise restart the client.")
	case klammapi.OldTopicID:
		return what + ": that topic was deleted.",
			say("If a new topic has its name, restart the client. Otherwise see klamm undo list.")
	case klammapi.NoCoordinator:
		return what + ": the coordinator is not available, or cannot write to its internal topic.",
			doctor("To see which brokers, replicas or disks are missing:")
	case klammapi.TimesOut:
		if s.Operation == "Produce" {
			return what + ": the replicas of " + partition + " do not acknowledge them in time.",
				doctor("Raise request.timeout.ms if it is short. Otherwise look for a slow broker or disk:")
		}
	}
	return what + because(s.Detail), doctor("The client's log explains this error. For a cause in the cluster:")
}

func (j clientJudge) explainRegistryStreak(r *klammapi.ClientReport, s klammapi.Streak) (string, steps) {
	what := "The schema registry refuses it with status " + s.Code + because(s.Detail)
	switch s.Cause {
	case klammapi.IncompatibleSchema:
		return what, steps{
			{Text: "Deploy it with a schema that is compatible with:", Command: shell.Command("klamm schema show", s.Subject)},
			{Text: "If no consumer needs that:", Command: shell.Command("klamm schema compatibility", s.Subject,
				shell.Option("--set", "NONE"))}}
	case klammapi.SchemaRefused:
		return fmt.Sprintf("The schema registry refuses its requests for %s with status %s%s", subjectOf(s.Symptom), s.Code,
			because(s.Detail)), say("Correct that in the client's schema or in the settings of its serializer.")
	case klammapi.RegistryDenies:
		if s.Topic == "" {
			return what, steps{{Text: "Compare that with its ACLs:", Command: "klamm acl list"}}
		}
		denial := s.Symptom
		denial.Resource, denial.Subject, denial.Looking = "topic", s.Topic, s.Operation == "describe"
		_, next := j.explainDenial(r, denial)
		return what, next
	case klammapi.RegistryLoginFails:
		if r.User() != "" {
			return fmt.Sprintf("The schema registry refuses it with status %s: it logs in as %s, with a wrong password.",
					s.Code, r.User()),
				say("Give its serializer the password that %s has for Kafka, in basic.auth.user.info.", r.User())
		}
		return what, say("Give its serializer the user and the password that it has for Kafka, in basic.auth.user.info. " +
			"Java also needs basic.auth.credentials.source=USER_INFO.")
	case klammapi.RegistryUnavailable:
		return what, steps{{Command: "klamm doctor"}}
	}
	return what, say("Check schema.registry.url and the TLS settings of its serializer.")
}
