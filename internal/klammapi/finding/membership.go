package finding

import (
	"fmt"
	"slices"

	"klamm/internal/klammapi"
)

// StoreLost reports whether no broker that has reported its standing reaches the metadata store. The rest of the
// state is old then.
func (s State) StoreLost() bool {
	return len(s.Standings) > 0 && !slices.ContainsFunc(s.Standings, func(b klammapi.Standing) bool { return !b.CutOff() })
}

// Voters returns the etcd members as the broker sees them that reaches most of them.
func (s State) Voters() (best klammapi.Voters) {
	for _, b := range s.Standings {
		if len(b.Voters.Reached) > len(best.Reached) {
			best = b.Voters
		}
	}
	return best
}

// membershipFindings reports the faults that make the rest of the state old or unknown, so they come first.
func (s State) membershipFindings() []Finding {
	if s.StoreLost() {
		return append([]Finding{withMemberErrors(s.lostStoreFinding(), s.Voters())}, s.silentFindings()...)
	}
	return slices.Concat(s.controllerFindings(), s.standingFindings(), s.silentFindings())
}

const withoutStore = "No leader can be elected, topics and settings cannot change, and writes that need a broker that " +
	"is down fail. The brokers, leaders and replicas shown may be stale."

func (s State) lostStoreFinding() Finding {
	if v := s.Voters(); v.Spare() < 0 {
		start := "Start " + v.Missing.Named()
		if -v.Spare() < len(v.Missing) {
			start = fmt.Sprintf("Start at least %d of %s", -v.Spare(), v.Missing.Named())
		}
		return Finding{Code: "store-without-majority", Severity: Error, Subject: "cluster",
			What: fmt.Sprintf("etcd has lost its quorum: %d of %s can be reached. %s.", len(v.Reached),
				klammapi.Plural(v.All(), "member"), start),
			Means: withoutStore,
			Ends:  "If the missing etcd members are lost for good, see klamm cluster recover --help.",
			Next:  start + ", or repair the network to them."}
	}
	var ids klammapi.Brokers
	for _, b := range s.Standings {
		ids = append(ids, b.Broker)
	}
	return Finding{Code: "store-unreachable", Severity: Error, Subject: "cluster",
		What:  fmt.Sprintf("The metadata store does not answer %s.", ids.Named()),
		Means: withoutStore,
		Ends:  "The brokers reconnect when it runs, has a quorum, and can be reached.",
		Next:  "Check the servers of ZooKeeper or etcd, or the brokers in etcd.cluster. The log of a broker has the reason."}
}

func (s State) controllerFindings() []Finding {
	named := slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.Controller })
	// Metadata names the former controller until there is a new one. The store knows better.
	if named && (len(s.Standings) == 0 || slices.ContainsFunc(s.Standings, func(b klammapi.Standing) bool { return !b.CutOff() && b.Controller >= 0 })) {
		return nil
	}
	return []Finding{{Code: "no-controller", Severity: Error, Subject: "cluster", What: "No broker is the controller.",
		Means: "Topics cannot be created or deleted, and partitions of a broker that fails get no new leader.",
		Ends: "A controller is normally elected within seconds. If not, check that the brokers reach the metadata store, " +
			"and see their logs.",
		Next: "klamm broker list"}}
}

func (s State) standingFindings() (out []Finding) {
	for _, b := range s.Standings {
		switch subject := fmt.Sprintf("broker %d", b.Broker); {
		case b.CutOff():
			out = append(out, Finding{Code: "broker-cut-off", Severity: Error, Subject: subject,
				What:  fmt.Sprintf("Broker %d answers clients, but is disconnected from the metadata store.", b.Broker),
				Means: "Its metadata is stale. Clients that use it may be sent to former leaders.",
				Ends:  "The broker keeps trying to reconnect.",
				Next:  "Check the network between this broker and the metadata store."})
		case b.NotReady != "" && b.Controller >= 0:
			out = append(out, Finding{Code: "broker-not-ready", Severity: Warning, Subject: subject,
				What:  fmt.Sprintf("Broker %d is not ready: %s.", b.Broker, b.NotReady),
				Means: "Its metadata may be stale or incomplete.", Ends: "This normally clears within seconds.", Next: b.Next})
		}
	}
	for _, id := range s.Voters().Reached { // a broker without copies is known only by its member
		if s.Partitions != nil && !slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.ID == id }) {
			out = append(out, Finding{Code: "broker-not-ready", Severity: Warning, Subject: fmt.Sprintf("broker %d", id),
				What:  fmt.Sprintf("Broker %d runs its etcd member, but is not registered.", id),
				Means: "It serves no clients.",
				Ends:  "The broker may still be starting.", Next: "Check /readyz on its HTTP listener."})
		}
	}
	return out
}

func (s State) silentFindings() (out []Finding) {
	for _, b := range s.Brokers {
		if !b.Silent {
			continue
		}
		f := Finding{Code: "broker-silent", Severity: Warning, Subject: fmt.Sprintf("broker %d", b.ID), What: fmt.Sprintf("Broker %d does not answer.", b.ID),
			Means: "It is registered, but stuck, dead, or not reachable at its advertised address. Clients of the partitions that it leads wait.",
			Ends:  "If it is stuck or dead, other brokers lead its partitions within seconds.", Next: "klamm broker list"}
		if s.StoreLost() {
			f.Ends = "No other broker can lead its partitions until the metadata store is back."
		}
		out = append(out, f)
	}
	return out
}

func (s State) voterFindings() []Finding {
	v := s.Voters()
	if len(v.Missing) == 0 || s.StoreLost() {
		return nil
	}
	f := Finding{Code: "store-member-down", Severity: Warning, Subject: "cluster",
		What: fmt.Sprintf("Only %d of %d etcd members can be reached. Missing: %s.", len(v.Reached), v.All(),
			v.Missing.Named()),
		Means: fmt.Sprintf("etcd keeps its quorum if at most %s.",
			klammapi.PluralWith(v.Spare(), "more member", "fails", "fail")),
		Next: "klamm cluster members"}
	gone := s.Version.Gone()
	awaited := slices.DeleteFunc(slices.Clone(v.Missing), func(id int32) bool { return slices.Contains(gone, id) })
	if len(awaited) > 0 {
		f.Ends = "Start " + awaited.Named() + "."
	}
	if v.Spare() <= 0 {
		f.Code = "store-at-risk"
		f.Means = "If one more member stops, etcd loses its quorum, and no partition leader can be elected."
	}
	if i := slices.IndexFunc(v.Missing, func(id int32) bool { return slices.Contains(gone, id) }); i >= 0 {
		f.What += fmt.Sprintf(" Broker %d was removed, but its etcd member still counts towards the quorum.", v.Missing[i])
		f.Next = fmt.Sprint("klamm broker forget ", v.Missing[i])
	}
	return []Finding{withMemberErrors(f, v)}
}
