package zkdoctor

import (
	"fmt"
	"strconv"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// controller checks /controller and its epoch.
func (v *view) controller() []finding.Finding {
	if out := v.migration(); out != nil {
		return out // a KRaft controller has other rules
	}
	if len(v.live) == 0 {
		return []finding.Finding{{
			Code: "no-brokers", Severity: finding.Error, Subject: "cluster",
			What:     "No broker is registered.",
			Evidence: v.seeAll(coord.BrokerIDsPath),
			Means:    "Clients cannot read or write. This report lacks the checks that need running brokers.",
			Next:     "Start the brokers. If they run, check that they use this ZooKeeper and this chroot (zookeeper.connect).",
		}}
	}
	epoch, node := v.node(coord.ControllerEpochPath), v.node(coord.ControllerPath)
	var out []finding.Finding
	if epoch == nil {
		out = append(out, finding.Finding{
			Code: "no-controller-epoch", Severity: finding.Error, Subject: "controller",
			What:     "/controller_epoch is absent, although brokers are registered.",
			Evidence: v.seeAll(coord.ControllerEpochPath, coord.ControllerPath),
			Means:    "Every write of a controller is checked against it, so a controller cannot write. A controller that creates it again starts at epoch 1, and brokers refuse epochs below those that they have seen.",
			Next:     "Find out why it was removed. Create it with a number above every controller_epoch in the state nodes. Then restart the broker that is the controller.",
		})
	} else if _, err := coord.DecodeControllerEpoch(epoch.Data); err != nil {
		out = append(out, v.unreadable(epoch.Path, err))
	}
	if node == nil {
		return append(out, finding.Finding{
			Code: "no-controller", Severity: finding.Error, Subject: "controller",
			What:     "No broker is the controller.",
			Evidence: append(v.seeAll(coord.ControllerPath, coord.ControllerEpochPath), finding.Evidence{Where: coord.BrokerIDsPath, Value: ids(v.live)}),
			Means:    "No leader is elected, and no topic is created or deleted. Brokers normally elect a controller at once. So either no broker can reach ZooKeeper, or each controller fails at the start of its term.",
			Next:     "See controller.log of the brokers for the exception that ends each term, and the other findings here: unreadable nodes and elections of unknown partitions can be the cause.",
		})
	}
	n, err := coord.DecodeController(node.Data)
	if err != nil {
		return append(out, v.unreadable(node.Path, err))
	}
	return append(out, v.registeredController(n, node, epoch)...)
}

// registeredController checks the controller in /controller.
func (v *view) registeredController(n coord.ControllerNode, node, epoch *coord.Node) []finding.Finding {
	registration := v.node(coord.BrokerPath(n.BrokerID))
	switch {
	case node.Stat.EphemeralOwner == 0:
		return []finding.Finding{{
			Code: "controller-not-ephemeral", Severity: finding.Error, Subject: "controller",
			What:     fmt.Sprintf("/controller names broker %d and belongs to no session.", n.BrokerID),
			Evidence: v.seeAll(coord.ControllerPath),
			Means:    "It remains when that broker stops, so no other broker takes over. Brokers create it for their session; this one was written by hand or by a tool.",
			Next:     "Remove /controller: the brokers elect a new controller at once.",
		}}
	case registration == nil:
		return []finding.Finding{{
			Code: "controller-not-registered", Severity: finding.Error, Subject: "controller",
			What:     fmt.Sprintf("Broker %d is the controller, but is not registered.", n.BrokerID),
			Evidence: v.seeAll(coord.ControllerPath, coord.BrokerPath(n.BrokerID)),
			Means:    "It is not part of the cluster, but no other broker can take over until its session expires.",
			Next:     fmt.Sprintf("Check whether broker %d runs and reaches ZooKeeper. Restart it. If it is gone, its session expires by itself.", n.BrokerID),
		}}
	}
	var out []finding.Finding
	if registration.Stat.EphemeralOwner != node.Stat.EphemeralOwner {
		out = append(out, finding.Finding{
			Code: "controller-other-session", Severity: finding.Warning, Subject: "controller",
			What: fmt.Sprintf("/controller and the registration of broker %d belong to two sessions.", n.BrokerID),
			Evidence: []finding.Evidence{
				{Where: coord.ControllerPath, Value: fmt.Sprintf("owner %#x", node.Stat.EphemeralOwner)},
				{Where: coord.BrokerPath(n.BrokerID), Value: fmt.Sprintf("owner %#x", registration.Stat.EphemeralOwner)},
			},
			Means: "One of them was left by an earlier process of the broker, or two processes use the same id. The cluster may lack a working controller until the old session expires.",
			Next:  fmt.Sprintf("Wait for one session timeout and check again. If it remains, make sure that only one process runs as broker %d.", n.BrokerID),
		})
	}
	// One transaction writes both nodes at an election.
	if epoch != nil && epoch.Stat.Mzxid != node.Stat.Czxid {
		out = append(out, finding.Finding{
			Code: "controller-fenced", Severity: finding.Error, Subject: "controller",
			What: fmt.Sprintf("/controller_epoch was changed after broker %d was elected.", n.BrokerID),
			Evidence: []finding.Evidence{
				{Where: coord.ControllerPath, Value: fmt.Sprintf("%s, created by change %d", node.Data, node.Stat.Czxid)},
				{Where: coord.ControllerEpochPath, Value: fmt.Sprintf("%s, version %d, last written by change %d", epoch.Data, epoch.Stat.Version, epoch.Stat.Mzxid)},
			},
			Means: "An election writes both nodes at once. The controller checks each of its writes against the version of its election, so all of them fail.",
			Next:  fmt.Sprintf("Restart broker %d, or remove /controller: the next controller reads the epoch again.", n.BrokerID),
		})
	}
	return append(out, v.futureEpochs(epoch)...)
}

// futureEpochs finds states with a controller epoch above the one in the store.
func (v *view) futureEpochs(epoch *coord.Node) []finding.Finding {
	if epoch == nil {
		return nil
	}
	current, err := coord.DecodeControllerEpoch(epoch.Data)
	if err != nil {
		return nil
	}
	var seen []finding.Evidence
	for _, name := range v.order {
		for _, p := range v.topics[name].sorted() {
			if p.state != nil && p.state.ControllerEpoch > current {
				seen = append(seen, v.see(p.stateNode.Path))
			}
		}
	}
	if seen == nil {
		return nil
	}
	return []finding.Finding{{
		Code: "epoch-from-the-future", Severity: finding.Error, Subject: "controller",
		What:     fmt.Sprintf("%s written at a controller epoch above the current one, %d.", either(len(seen), "A partition's state was", count(len(seen), "partition state")+" were"), current),
		Evidence: append([]finding.Evidence{v.see(coord.ControllerEpochPath)}, seen...),
		Means:    "The controller treats such a state as that of a newer controller, and does not elect leaders for the partition. This happens when /controller_epoch was restored, removed or written by hand.",
		Next:     "Set /controller_epoch to at least the highest number in the states, then remove /controller so that an election increments it.",
	}}
}

// migration reports a cluster that migrates to KRaft.
func (v *view) migration() []finding.Finding {
	kraft := false
	if n := v.node(coord.ControllerPath); n != nil {
		c, err := coord.DecodeController(n.Data)
		kraft = err == nil && c.KRaftEpoch > 0
	}
	if v.node(coord.MigrationPath) == nil && !kraft {
		return nil
	}
	return []finding.Finding{{
		Code: "kraft-migration", Severity: finding.Warning, Subject: "controller",
		What:     "The cluster migrates to KRaft: a KRaft controller may own this state.",
		Evidence: v.seeAll(coord.MigrationPath, coord.ControllerPath),
		Means:    "Other rules apply then, and this report may have wrong findings. klamm does not support such a migration.",
		Next:     "Complete the migration, or roll it back as Kafka's documentation describes.",
	}}
}

// failingTerm is the shortest term that ends because a session expires: ZooKeeper's shortest session is two ticks, 4 s
// by default.
const failingTerm = 4 * time.Second

// controllerMoves compares the controller epochs of the two snapshots.
func (v *view) controllerMoves(before *view) []finding.Finding {
	was, err1 := epochOf(before)
	is, err2 := epochOf(v)
	if err1 != nil || err2 != nil || was == is {
		return nil
	}
	took := v.taken.Sub(before.taken)
	f := finding.Finding{
		Code: "controller-flapping", Severity: finding.Error, Subject: "controller",
		What: fmt.Sprintf("%s in %v: no controller has lasted.", count(int(is-was), "election"), took.Round(100*time.Millisecond)),
		Evidence: []finding.Evidence{
			{Where: coord.ControllerEpochPath, Value: fmt.Sprintf("%d, then %d", was, is)},
			before.see(coord.ControllerPath), v.see(coord.ControllerPath),
		},
		Means: "Unless brokers were just stopped, each new controller fails at the start of its term and resigns. Then no leader is elected, and no topic is created or deleted.",
		Next:  "See the other findings here: the known cause is an election request for partitions that never had a leader (election-crash-loop). Otherwise controller.log has the exception.",
	}
	if per := took / time.Duration(max(1, is-was)); per >= failingTerm {
		f.Means = "These controllers lasted too long to have failed at their start. Unless brokers were just restarted, " +
			"the sessions of the controllers expired. Their processes were blocked for longer than " +
			"zookeeper.session.timeout.ms (garbage collection, a machine that swaps or is paused), or they could not reach " +
			"ZooKeeper. Or something removes /controller. Each new controller starts all work again."
		f.Next = "Look for \"Session expired\" in server.log of these brokers, and see their GC logs and ZooKeeper's log of that time. Remove the cause of the pauses, or set zookeeper.session.timeout.ms above them."
	}
	switch {
	case is < was:
		f.Code, f.What = "controller-epoch-fell", fmt.Sprintf("/controller_epoch fell from %d to %d.", was, is)
		f.Means = "It only grows, unless it is written by hand. Brokers refuse requests with an epoch below those that they have seen."
		f.Next = "Find out what wrote it, and set it above its highest former value."
	case is == was+1:
		f.Code, f.Severity = "controller-moved", finding.Info
		f.What = fmt.Sprintf("A new controller was elected during the check: epoch %d.", is)
		f.Means = "A single election is normal."
		f.Next = "Run the doctor again with a longer pause (--pause 2m). Several elections would be a problem."
	}
	return []finding.Finding{f}
}

func epochOf(v *view) (cluster.ControllerEpoch, error) {
	n := v.node(coord.ControllerEpochPath)
	if n == nil {
		return 0, coord.ErrNoNode
	}
	return coord.DecodeControllerEpoch(n.Data)
}

// registrations checks the registered brokers, and finds missing ones.
func (v *view) registrations() []finding.Finding {
	var out []finding.Finding
	type address struct {
		host string
		port int32
	}
	at := map[address]cluster.BrokerID{}
	for _, id := range v.live {
		n := v.node(coord.BrokerPath(id))
		if n.Stat.EphemeralOwner == 0 {
			out = append(out, finding.Finding{
				Code: "registration-not-ephemeral", Severity: finding.Error, Subject: "broker " + strconv.Itoa(int(id)),
				What:     fmt.Sprintf("The registration of broker %d belongs to no session.", id),
				Evidence: v.seeAll(n.Path),
				Means:    "It remains when the broker stops. Then the cluster treats a dead broker as alive, and the broker cannot register.",
				Next:     "If the broker runs, stop it. Remove the node, then start the broker.",
			})
		}
		for _, e := range v.brokers[id].Endpoints {
			a := address{e.Host, e.Port}
			other, taken := at[a]
			if at[a] = id; taken && other != id {
				out = append(out, finding.Finding{
					Code: "address-twice", Severity: finding.Error, Subject: fmt.Sprintf("%s:%d", e.Host, e.Port),
					What:     fmt.Sprintf("Brokers %d and %d both advertise %s:%d.", other, id, e.Host, e.Port),
					Evidence: v.seeAll(coord.BrokerPath(other), coord.BrokerPath(id)),
					Means:    "Clients and brokers that want to reach one of them can reach the other.",
					Next:     "Correct advertised.listeners of one of them and restart it.",
				})
			}
		}
	}
	if len(v.live) == 0 {
		return out
	}
	return append(out, v.missing()...)
}
