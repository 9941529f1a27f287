package replica

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// A follower without room on its volume asks for 0 bytes. So the leader knows which replicas are full, and decides
// what happens to new records. While a full follower is in the ISR it still gets all records, which the space below
// the floor is for. Outside the ISR it only gets the high watermark and the log start offset.

const (
	// fullFollowerBytes replaces the 0 bytes in the fetch of a full follower.
	fullFollowerBytes = 1 << 20
	// resignPause follows a resignation that the controller has refused, as Kafka's does.
	resignPause = 5 * time.Second
)

// fullReplicas is the state of a partition that gets new records.
type fullReplicas struct {
	leader    cluster.BrokerID
	isr, full []cluster.BrokerID
	minISR    int
}

// decide returns whether the leader takes the records, and the next ISR or nil. Full replicas leave the ISR if enough
// others remain, the leader last. Otherwise they stay, so that transactions can end and records can be deleted.
func (r fullReplicas) decide() (takes bool, isr []cluster.BrokerID) {
	isFull := func(id cluster.BrokerID) bool { return contains(r.full, id) }
	withRoom := slices.DeleteFunc(slices.Clone(r.isr), isFull)
	switch {
	case len(withRoom) == len(r.isr):
		return true, nil
	case len(withRoom) < max(r.minISR, 1):
		return false, nil
	case isFull(r.leader) && len(withRoom) < len(r.isr)-1:
		return false, append(withRoom, r.leader)
	}
	return !isFull(r.leader), withRoom
}

// recordClass returns the priority of the partition's records. The space below the floor is for the offsets and the
// transactions of all clients. So it is not for schemas or the audit log, with which one client could fill it.
func (p *Partition) recordClass() volume.Class {
	if cluster.IsInternalTopic(p.tp.Topic) && p.tp.Topic != cluster.AuditTopic {
		return volume.Internal
	}
	return volume.Produce
}

// CheckRoom returns the error that a producer would get from this leader because of a full or hung disk. Like a produce
// request, it makes full replicas leave the ISR.
func (m *Manager) CheckRoom(tp cluster.TopicPartition, log *commitlog.Log) error {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return nil // the append fails for that reason
	}
	return p.admit(log.Volume(), record.Client, 0)
}

// admit returns an error if the replicas have no room for n bytes. The caller holds no lock.
func (p *Partition) admit(v *volume.Volume, origin record.Origin, n int) error {
	if v.Hangs() {
		return diskError(p.env.self, "hangs")
	}
	class := p.recordClass()
	if isMarker := origin == record.Coordinator && class != volume.Internal; isMarker {
		if !v.Admit(volume.Internal, n) {
			return diskError(p.env.self, "is full")
		}
		return nil
	}
	if p.followerFull.Load() || !v.HasRoom(class) {
		change, err := p.avoidFullReplicas(!v.HasRoom(class))
		if change != nil {
			p.submit(change)
		}
		if err != nil {
			return err
		}
	}
	if !v.Admit(class, n) {
		return diskError(p.env.self, "is full")
	}
	return nil
}

// diskError has a code after which producers refresh their metadata and retry.
func diskError(broker cluster.BrokerID, state string) error {
	return &commitlog.Error{Code: cluster.KafkaStorageError,
		Message: fmt.Sprintf("The disk of broker %d %s. klamm doctor has the next step.", broker, state)}
}

// avoidFullReplicas applies fullReplicas.decide. The caller must submit the change.
func (p *Partition) avoidFullReplicas(leaderFull bool) (change *isrChange, err error) {
	p.mu.RLock()
	r, epoch := p.fullReplicasLocked(leaderFull), p.mu.partitionEpoch
	takes, isr := r.decide()
	changes := isr != nil && p.mayProposeLocked(isr)
	p.mu.RUnlock()
	if !takes {
		err = diskError(r.full[0], "is full")
	}
	if !changes {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.partitionEpoch != epoch || !p.mayProposeLocked(isr) {
		return nil, err
	}
	p.followers.Lock()
	for i := range p.followers.list {
		f := &p.followers.list[i]
		f.dismissed = f.full
	}
	p.followers.Unlock()
	if change = p.proposeLocked(isr, cluster.NoBroker); change.resigns() {
		change.proposed.Recovery = cluster.Recovering // see controller.AlterPartitionPartition.resigns
		p.mu.resignAfter = time.Now().Add(resignPause)
	}
	return change, err
}

func (p *Partition) fullReplicasLocked(leaderFull bool) fullReplicas {
	if !p.isLeaderLocked() {
		return fullReplicas{} // the append fails for that reason
	}
	r := fullReplicas{leader: p.env.self, isr: p.mu.isr.committed, minISR: p.minISRLocked()}
	if leaderFull {
		r.full = append(r.full, p.env.self)
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	p.followerFull.Store(false)
	for _, f := range p.followers.list {
		if f.full && p.mu.isr.inMaximal(f.id) {
			r.full = append(r.full, f.id)
			p.followerFull.Store(true)
		}
	}
	return r
}

// mayProposeLocked reports whether the ISR can be sent to the controller now.
func (p *Partition) mayProposeLocked(isr []cluster.BrokerID) bool {
	switch {
	case !p.isLeaderLocked() || p.mu.isr.pending != nil:
		return false
	case contains(isr, p.env.self):
		return true
	case p.env.isr.writes || p.env.isr.version < 1 || time.Now().Before(p.mu.resignAfter):
		return false
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	// A follower that has not fetched yet may be full, too. Its end offset is -1.
	isBehind := func(f followerState) bool { return f.endOffset < p.followers.promised && contains(isr, f.id) }
	return !slices.ContainsFunc(p.followers.list, isBehind)
}

// resigns reports whether the leader asks the controller to elect another member of the ISR.
func (c *isrChange) resigns() bool { return !contains(c.proposed.ISR, c.proposed.Leader) }

// needsLocked reports whether a full follower has to catch up and join the ISR: the ISR is too small for the markers
// of transactions, or a reassignment only waits for the replicas that stay.
func (p *Partition) needsLocked(id cluster.BrokerID) bool {
	a, isr := &p.mu.assignment, p.mu.isr.committed
	isBehind := func(id cluster.BrokerID) bool { return !contains(isr, id) }
	return !contains(a.Adding, id) && (len(isr) < p.minISRLocked() ||
		len(a.Removing) > 0 && !contains(a.Removing, id) && !slices.ContainsFunc(a.Adding, isBehind))
}

// withholdsLocked reports whether a follower gets no records now, because it is throttled or full.
func (p *Partition) withholdsLocked(req *FetchRequest, part *FetchPartition) bool {
	return p.throttlesLocked(req) || req.isFull(part) && !p.mu.isr.inMaximal(req.ReplicaID) && !p.needsLocked(req.ReplicaID)
}

func (r *FetchRequest) isFull(part *FetchPartition) bool {
	return r.fromFollower() && part.MaxBytes == 0
}

// maxBytesOf returns the limit for one partition.
func (r *FetchRequest) maxBytesOf(part *FetchPartition) int64 {
	if r.isFull(part) {
		return fullFollowerBytes
	}
	return int64(part.MaxBytes)
}

// followerRoom returns the log of a follower, and whether it asks for records.
func (p *Partition) followerRoom(behind bool) (log *commitlog.Log, hasRoom bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.log == nil {
		return nil, false
	}
	class := p.recordClass()
	if behind && contains(p.mu.assignment.Adding, p.env.self) {
		class = volume.Copy
	}
	return p.mu.log, p.mu.log.Volume().HasRoom(class)
}

// admitFetched reports whether a follower may write fetched records. Kafka's leaders send a batch to a full one, too.
func (p *Partition) admitFetched(asked *FetchPartition, got *kmsg.FetchResponseTopicPartition) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	class := max(p.recordClass(), volume.Upkeep)
	switch a, behind := &p.mu.assignment, asked.FetchOffset < got.HighWatermark; {
	case p.mu.log == nil:
		return true // the append fails
	case behind && contains(a.Adding, p.env.self):
		class = volume.Copy
	case behind && len(a.Removing) == 0:
		class = p.recordClass()
	}
	v, n := p.mu.log.Volume(), len(got.RecordBatches)
	return v.Admit(class, n) || onlyMarkers(got.RecordBatches) && v.Admit(volume.Internal, n)
}

func onlyMarkers(records []byte) bool {
	for len(records) > 0 {
		batch, rest, err := record.NextBatch(records)
		if err != nil || !batch.IsControl() {
			return false
		}
		records = rest
	}
	return true
}

// WaitingCopies returns the replicas that move to a volume, from another broker or log dir, and wait for space.
func (m *Manager) WaitingCopies(v *volume.Volume) (waiting []cluster.TopicPartition) {
	if v.HasRoom(volume.Copy) {
		return nil
	}
	for _, log := range m.logs.Futures() {
		if log.Volume() == v {
			waiting = append(waiting, log.TopicPartition())
		}
	}
	online, _ := m.online()
	for _, p := range online {
		if p.behindSince.Load() == 0 || !p.mu.TryRLock() { // a disk that hangs must not block the status
			continue
		}
		if p.mu.log != nil && p.mu.log.Volume() == v && contains(p.mu.assignment.Adding, m.cfg.ID) {
			waiting = append(waiting, p.tp)
		}
		p.mu.RUnlock()
	}
	slices.SortFunc(waiting, cluster.TopicPartition.Compare)
	return waiting
}
