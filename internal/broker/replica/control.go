package replica

import (
	"runtime"
	"sync"
	"sync/atomic"

	"klamm/internal/protocol/cluster"
)

// ControlConn numbers the connections that carry control requests, in the order in which they were opened. 0 is an
// unknown connection, which counts as the newest.
type ControlConn uint64

// controlOrigin describes the sender of a control request and the broker registration that it is meant for.
type controlOrigin struct {
	request         string // name of the API, for the log
	brokerEpoch     cluster.BrokerEpoch
	controller      cluster.BrokerID
	controllerEpoch cluster.ControllerEpoch
	conn            ControlConn
}

// verdict is the result of the checks of a control request.
type verdict uint8

const (
	admitted verdict = iota
	// refused: respond with the error code.
	refused
	// superseded: the request came from a connection that its controller has replaced. Neither apply it nor respond.
	superseded
)

// admitLocked checks a request of the controller. The first condition that holds determines the result:
//
//	meant for an earlier registration of this broker          STALE_BROKER_EPOCH
//	from an earlier controller than the latest known          STALE_CONTROLLER_EPOCH
//	from the latest controller, on an older connection than
//	  the latest                                              superseded
//
// A controller has one connection to a broker, and one request in flight on it. When the connection breaks, the
// controller repeats the request on the next connection and sends others after it. This broker may read the rest of the
// old connection only after those. (Kafka applies it. A StopReplica names a topic but not its id, so it can delete the
// data of a topic that was created again.)
//
// The caller holds control until the request is applied, so that no later request comes between the check and the
// change. (Kafka checks the broker epoch before it takes the lock.)
func (m *Manager) admitLocked(o controlOrigin) (verdict, cluster.ErrorCode) {
	c := &m.control
	if o.controllerEpoch > c.epoch { // it may use another metadata store, whose broker epochs are lower
		c.registration.met = c.registration.own
	}
	switch {
	case m.brokerEpochStaleLocked(o.brokerEpoch):
		return refused, cluster.StaleBrokerEpoch
	case o.controllerEpoch < c.epoch:
		m.log.Warn("refused a request of an earlier controller", "request", o.request, "broker", o.controller, "controller_epoch", o.controllerEpoch,
			"known_controller_epoch", c.epoch)
		return refused, cluster.StaleControllerEpoch
	case o.controllerEpoch == c.epoch && o.conn != 0 && o.conn < c.conn:
		m.log.Warn("ignored a request from a connection that the controller has replaced", "request", o.request, "broker", o.controller,
			"controller_epoch", o.controllerEpoch)
		return superseded, cluster.None
	}
	if o.controllerEpoch > c.epoch {
		c.conn = 0
	}
	c.epoch, c.conn = o.controllerEpoch, max(c.conn, o.conn)
	c.registration.met = max(c.registration.met, o.brokerEpoch)
	return admitted, cluster.None
}

// brokerEpochStaleLocked reports whether a request is meant for an earlier registration. A newer epoch than the
// broker's own is accepted, because the controller may learn of a registration before the broker does. After that,
// requests for the earlier registration are stale. The caller holds control.
func (m *Manager) brokerEpochStaleLocked(epoch cluster.BrokerEpoch) bool {
	r := &m.control.registration
	if own := m.brokerEpoch(); own != r.own {
		r.own, r.met = own, own
	}
	return epoch != cluster.NoBrokerEpoch && epoch < r.met
}

// takeOfflineLocked marks partitions as offline because of a failed disk. Coordinators stop at once for the partitions
// that this broker led, because another broker will soon take over. (Kafka's coordinators continue until they have to
// write.) The caller holds control.
func (m *Manager) takeOfflineLocked(tps []cluster.TopicPartition) {
	m.fetchers.remove(tps)
	m.moves.remove(tps)
	closing := make([]*Partition, 0, len(tps))
	m.hosted.Lock()
	for _, tp := range tps {
		if p := m.hosted.partitions[tp]; p != nil {
			closing = append(closing, p)
			if log := p.Log(); log != nil {
				m.control.lost[tp] = log.TopicID()
			}
		}
		m.hosted.partitions[tp] = nil
	}
	m.hosted.Unlock()
	var resigned []PartitionEpoch
	for _, p := range closing {
		if leader, epoch := p.leadership(); leader == m.cfg.ID && cluster.IsInternalTopic(p.tp.Topic) {
			resigned = append(resigned, PartitionEpoch{p.tp, epoch})
		}
		p.close()
		m.topics.leave(p.tp.Topic)
	}
	m.AnnounceLeaderships(nil, resigned)
}

// OnLogDirFailure takes the partitions of a failed log dir offline and keeps the others (Kafka:
// ReplicaManager.handleLogDirFailure). It is the callback for commitlog.Options.OnDirFailure.
func (m *Manager) OnLogDirFailure(dir string, err error) {
	m.control.Lock()
	var lost []cluster.TopicPartition
	online, _ := m.online()
	for _, p := range online {
		if log := p.Log(); log != nil && log.Dir() == dir {
			lost = append(lost, p.tp)
		}
	}
	m.takeOfflineLocked(lost)
	if m.hooks.LogDirFailed != nil {
		m.hooks.LogDirFailed(dir)
	}
	m.control.Unlock()
	m.log.Error("a log dir failed, its partitions are offline", "dir", dir, "partitions", len(lost), "err", err)
	for _, tp := range lost {
		m.wakeAll(tp)
	}
}

// OnLogFailure takes one partition offline whose files have failed although its log dir works. It is the callback for
// commitlog.Options.OnLogFailure.
func (m *Manager) OnLogFailure(tp cluster.TopicPartition, _ error) {
	m.control.Lock()
	m.takeOfflineLocked([]cluster.TopicPartition{tp})
	if m.hooks.LogFailed != nil {
		m.hooks.LogFailed()
	}
	m.control.Unlock()
	m.wakeAll(tp)
}

// parallelFrom is the number of partitions above which several goroutines share a request's disk work.
const parallelFrom = 64

// parallel calls fn for 0 to n-1 and returns when all calls have returned. It uses several goroutines if n is large,
// because the disk's latency dominates when logs are opened and epoch files written.
func parallel(n int, fn func(int)) {
	workers := min(4*runtime.GOMAXPROCS(0), 16)
	if n < parallelFrom {
		workers = 1
	}
	var next atomic.Int64
	var done sync.WaitGroup
	for range workers - 1 {
		done.Go(func() { takeTurns(&next, n, fn) })
	}
	takeTurns(&next, n, fn)
	done.Wait()
}

func takeTurns(next *atomic.Int64, n int, fn func(int)) {
	for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
		fn(int(i))
	}
}
