package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const lossEnds = "This clears after 7 days, or with: klamm partition losses --dismiss"

// tornTransactions says which transactions a loss may have left incomplete. Each log reaches its disk by itself: a busy
// one within moments, and a quiet one when Linux writes it back.
func tornTransactions(causes []string) string {
	if slices.Contains(causes, string(cluster.PowerCut)) {
		return "Any transaction of about the last 35 seconds before the power cut can be incomplete, even a committed one."
	}
	return "Any transaction from the time of the lost records can be incomplete, even a committed one."
}

func lossFindings(n klammapi.NotedLogs, groups []klammapi.Group) (out []Finding) {
	if s := n.LostEnds; s.Count > 0 {
		f := Finding{Code: "records-lost", Severity: Warning, Subject: "cluster", Evidence: s.First,
			What: fmt.Sprintf("The last records of %s may be lost", klammapi.Plural(s.Count, "partition")),
			Means: "Produce the lost records again if you can. New records reuse their offsets. " +
				"Consumer groups need no repair, but an application that stores its own offsets must rewind them.",
			Ends: lossEnds, Next: "klamm partition losses"}
		if s.Certain > 0 {
			f.Severity, f.What = Error, fmt.Sprintf("The last records of %s are lost", klammapi.Plural(s.Certain, "partition"))
			if s.Count > s.Certain {
				f.What += fmt.Sprintf(", and those of %d more may be", s.Count-s.Certain)
			}
		}
		f.What += " (" + cmp.Or(strings.Join(s.Causes, ", "), klammapi.LostByCoordinator) + ")."
		if s.Unreconciled {
			f.Means = "New records reuse the lost offsets. With Kafka brokers in the cluster, you must reset the groups that " +
				"had read past the log end offset, and abort hanging transactions: klamm txn hanging --older 1m"
		}
		f.Means = tornTransactions(s.Causes) + " " + f.Means + stateAhead(s.First, groups)
		out = append(out, f)
	}
	if s := n.Unreplicated; s.Count > 0 {
		lack := "lack"
		if s.Certain < s.Count {
			lack = "may lack"
		}
		out = append(out, Finding{Code: "records-lost", Severity: Warning, Subject: "cluster", Evidence: s.First,
			What: fmt.Sprintf("New leaders of %s %s acknowledged records.", klammapi.Plural(s.Count, "partition"), lack),
			Means: "With acks=1, a leader that fails loses what was not replicated yet. Use acks=all to prevent that. " +
				"If the former leaders still have the records, see the finding records-set-aside.",
			Ends: lossEnds, Next: "klamm partition losses"})
	}
	if s := n.RestoredEnds; s.Count > 0 {
		out = append(out, Finding{Code: "records-after-point", Severity: Info, Subject: "cluster", Evidence: s.First,
			What: fmt.Sprintf("%s restored from the backup, up to a restore point.", klammapi.PluralWith(s.Count, "partition",
				"was", "were")),
			Means: "Any later records are lost, and new ones reuse their offsets. An application that stores its own " +
				"offsets must rewind them." +
				stateAhead(s.First, groups),
			Ends: lossEnds, Next: "klamm partition losses"})
	}
	if late := n.LateTransactions; late.Count > 0 {
		out = append(out, Finding{Code: "transaction-open-too-long", Severity: Error, Subject: fmt.Sprint("broker ", n.Broker),
			Evidence: late.First,
			What: fmt.Sprintf("A transaction has been open for longer than transaction.max.timeout.ms in %s, such as %s.",
				klammapi.Plural(late.Count, "partition"), late.First[0].Where),
			Means: "Consumers with read_committed get no later records, and compaction stops there.",
			Ends: "Its coordinator ends it once that is available. If it is a hanging transaction, abort it: " +
				"klamm txn abort --producer ID",
			Next: "klamm txn hanging --older 1m"})
	}
	return out
}
