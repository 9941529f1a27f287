package move

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Phase is how far a broker has come in a move. Later phases are greater.
type Phase uint8

// The phases.
const (
	Outside    Phase = iota // it does not take part yet
	Announced               // it has closed the stores of earlier moves
	Opened                  // it is connected to the target, and runs its member if it has one
	Registered              // it is registered in the target, too
	Holding                 // it neither reads nor writes the source any more
)

// String returns the phase for people.
func (p Phase) String() string {
	return [...]string{"has not answered", "connects to the target", "has connected to the target", "is ready", "waits for the decision"}[min(p, Holding)]
}

// Report is the content of a broker's ephemeral node below the record of the source.
type Report struct {
	Move    string `json:"move"`
	Phase   Phase  `json:"phase"`
	Epoch   int64  `json:"epoch,omitempty"`   // of its registration in the target
	Problem string `json:"problem,omitempty"` // why it cannot take part
}

// Broker is a broker that is registered in the source, or has run klamm before.
type Broker struct {
	ID      int32
	Address string
	Running bool
	Epoch   int64  // of its registration in the source
	Release string // empty if it can take part; otherwise its software, for people
	Report  Report // the zero value if it has none for this move
}

// Roster describes the cluster in the source.
type Roster struct {
	Brokers   []Broker // by id
	Migration string   // describes a migration to KRaft; empty if there is none
}

// Broker returns a broker, or the zero value.
func (r Roster) Broker(id int32) Broker {
	if i := slices.IndexFunc(r.Brokers, func(b Broker) bool { return b.ID == id }); i >= 0 {
		return r.Brokers[i]
	}
	return Broker{}
}

// Running returns the registered brokers.
func (r Roster) Running() []Broker {
	return slices.DeleteFunc(slices.Clone(r.Brokers), func(b Broker) bool { return !b.Running })
}

// Behind describes the registered brokers that have not reached a phase. It is empty if there are none.
func (r Roster) Behind(p Phase) string {
	var behind []string
	for _, b := range r.Running() {
		if b.Report.Phase < p {
			behind = append(behind, fmt.Sprintf("broker %d %s", b.ID, b.Report.Phase))
		}
	}
	return strings.Join(behind, ", ")
}

// Objection returns why a move must not take place, or "".
func (r Roster) Objection(m Move) string {
	if r.Migration != "" {
		return r.Migration + "; finish or revert that migration first"
	}
	for _, b := range r.Brokers {
		if why := b.objection(m); why != "" {
			return why
		}
	}
	for _, id := range m.To.Members() {
		if !r.Broker(id).Running {
			return fmt.Sprintf("broker %d is to run a member of etcd, but it does not run; start it, or name other members", id)
		}
	}
	switch {
	case m.From.Address() == m.To.Address():
		return fmt.Sprintf("the cluster metadata is in %s already", m.To)
	case m.From.InBrokers() && m.To.InBrokers():
		return "the cluster metadata is in the etcd of the brokers already; change its members with klamm cluster members"
	case m.To.IsSingle() && len(r.Brokers) > 1:
		return "the cluster has several brokers, so its etcd needs members with addresses; name them with --members"
	}
	return ""
}

func (b Broker) objection(m Move) string {
	switch {
	case b.Release != "" && b.Running:
		return fmt.Sprintf("broker %d (%s) runs %s, which cannot follow a migration; replace it by this release first", b.ID, b.Address, b.Release)
	case b.Release != "":
		return fmt.Sprintf("broker %d has last run %s, which would not find the new store; start it with this release, or give it up with klamm broker forget %d", b.ID, b.Release, b.ID)
	case !b.Running && m.From.InBrokers():
		return fmt.Sprintf("broker %d does not run, and the etcd in the brokers cannot give it the new address after the migration; start it, or give it up with klamm broker forget %d", b.ID, b.ID)
	case b.Report.Problem != "":
		return fmt.Sprintf("broker %d cannot take part: %s", b.ID, b.Report.Problem)
	}
	return ""
}

// Stranger returns why the brokers with replicas keep a move from taking place, or "". known are those that have ever
// run klamm.
func Stranger(withReplicas, known []int32) string {
	for _, id := range withReplicas {
		if !slices.Contains(known, id) {
			return fmt.Sprintf("broker %d has replicas and has never run klamm; start it with klamm, or move its replicas to other brokers", id)
		}
	}
	return ""
}

// Contents describes a target before it is filled.
type Contents struct {
	Record     Record
	Node       string  // the path of a node that is in the way of a copy; empty if there is none
	Registered []int32 // brokers
}

// Objection returns why the move of a source must not fill the target, or "".
func (c Contents) Objection(source Record, r Roster) string {
	to := source.Move.To
	switch {
	case c.Record.State == "" && c.Node != "":
		return fmt.Sprintf("%s has other contents, such as %s; name an empty one", to, c.Node)
	case c.Record.State == "":
		return ""
	case c.Record.Cluster != source.Cluster:
		return fmt.Sprintf("%s belongs to the cluster %s; name an empty one", to, c.Record.Cluster)
	case c.Record.Counts():
		return fmt.Sprintf("%s has a state of this cluster that is in use; it may be the present store under another address", to)
	}
	for _, id := range c.Registered {
		if !r.Broker(id).Running {
			return fmt.Sprintf("broker %d is registered in %s, but does not run in the cluster; stop it, and wait until its session has ended", id, to)
		}
	}
	return ""
}

// Departure returns how the brokers differ from those for which a copy was made, or "". inTarget has the epochs of the
// registrations in the target.
//
// The first controller in the target takes the registered brokers for alive, and those that have registered before the
// copy for steady members of their ISRs. So these must be exactly the brokers that have run in the source all the time.
func (r Roster) Departure(copiedFor Roster, inTarget map[int32]int64) string {
	for _, was := range copiedFor.Running() {
		if now := r.Broker(was.ID); now.Epoch != was.Epoch || now.Report.Epoch != was.Report.Epoch || inTarget[was.ID] != was.Report.Epoch {
			return fmt.Sprintf("broker %d has stopped, restarted or lost its session during the migration", was.ID)
		}
	}
	var others []int32
	for _, b := range r.Running() {
		others = append(others, b.ID)
	}
	for id := range inTarget {
		others = append(others, id)
	}
	if others = slices.DeleteFunc(others, func(id int32) bool { return copiedFor.Broker(id).Running }); len(others) > 0 {
		return fmt.Sprintf("broker %d has registered during the migration, or is still registered in the target", slices.MinFunc(others, cmp.Compare))
	}
	return ""
}

// Restarted returns a member of an ISR whose restart the controller has yet to write into the partition's state, or
// false. The copy would hide that restart. changed is the id of the state's last change. If all members have restarted
// and run, the controller writes nothing.
func (r Roster) Restarted(isr []int32, changed int64) (int32, bool) {
	isNew := func(id int32) bool { return r.Broker(id).Epoch > changed }
	i := slices.IndexFunc(isr, isNew)
	if i < 0 || !slices.ContainsFunc(isr, func(id int32) bool { return !isNew(id) }) {
		return 0, false
	}
	return isr[i], true
}
