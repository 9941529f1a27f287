package whole

import (
	"cmp"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// unsyncedFor is the time whose writes a power cut of all machines may lose, by the manual.
const unsyncedFor = 35 * time.Second

// gentleFaults make no leader fail, so they may lose no record with acks=1.
var gentleFaults = []string{"restart", "full-disks", "lost-responses", "bucket-down", "bucket-full", "bucket-locked"}

// cause runs a fault, and waits until the cluster has recovered. The promises are for one fault at a time.
func (w *world) cause(name string, fault func(*world)) {
	w.gently(func() { w.hit(name, fault) })
}

// hit does the same for a caller that holds calm.
func (w *world) hit(name string, fault func(*world)) {
	w.note("fault: %s", name)
	w.faults.Add(1)
	if !slices.Contains(gentleFaults, name) {
		w.mayFailLeaders()
	}
	w.mayHitAgain = w.plan.hasSecondFaults && rand.N(2) == 0
	fault(w)
	w.recoverFromFault()
}

// recoverFromFault waits for the recovery from a fault. With second-faults, a fault that loses no record may hit
// it, or one of the given ones.
func (w *world) recoverFromFault(more ...func(*world)) {
	if w.mayHitAgain {
		w.mayHitAgain = false
		w.sleep(aWhile(16 * time.Second))
		w.target = w.awaitSteps(rand.N(6))
		w.note("  a second fault")
		w.faults.Add(1)
		w.reach(secondFault)
		w.mayFailLeaders()
		harmless := []func(*world){(*world).killOne, (*world).killOne, (*world).killAll}
		if !w.isAnyStarting() { // a start that loses the store ends the process
			harmless = append(harmless, (*world).stopStore)
		}
		oneOf(append(more, oneOf(harmless)))(w)
	}
	w.awaitRecovery()
}

// outage is the time of a fault. The longest outlast each timeout of the brokers.
func (w *world) outage() {
	w.sleep(aWhile(cmp.Or(w.plan.longestOutage, 12*time.Second)))
	w.note("  the outage ends")
}

// anyBroker prefers the target.
func (w *world) anyBroker() *machine {
	if slices.Contains(w.brokers(), w.target) && rand.N(3) > 0 {
		return w.target
	}
	return oneOf(w.brokers())
}

func (w *world) anyDisk() (*machine, int) {
	m, i := w.anyBroker(), rand.N(len(logDirs))
	w.note("  it hits %s of broker %d", logDirs[i], m.id)
	return m, i
}

// inTurn runs steps in a random order, with pauses.
func (w *world) inTurn(steps []func()) {
	for _, i := range rand.Perm(len(steps)) {
		steps[i]()
		w.sleep(aWhile(2 * time.Second))
	}
}

func (w *world) restartOne() {
	m := w.anyBroker()
	m.shutDown()
	w.outage()
	m.start()
}

func (w *world) killOne() {
	m := w.anyBroker()
	m.kill()
	w.outage()
	m.start()
}

func (w *world) killDuringStart() {
	m := w.anyBroker()
	for range 2 {
		m.kill()
		m.start()
		w.sleep(aWhile(2 * time.Second))
	}
}

// stopSeveral kills or shuts down two or more brokers, in any order.
func (w *world) stopSeveral() {
	var stops, starts []func()
	all := w.shuffledBrokers()
	for _, m := range all[:2+rand.N(len(all)-1)] {
		stops, starts = append(stops, oneOf([]func(){m.kill, m.shutDown})), append(starts, m.start)
	}
	w.inTurn(stops)
	w.outage()
	w.inTurn(starts)
}

// killAllBut kills the other brokers at once, and returns their starts.
func (w *world) killAllBut(spared *machine) (starts []func()) {
	w.eachBroker(func(m *machine) {
		if m != spared {
			m.kill()
			starts = append(starts, m.start)
		}
	})
	return starts
}

func (w *world) isAnyStarting() bool {
	return slices.ContainsFunc(w.brokers(), func(m *machine) bool { return !m.process.Load().ready.Load() })
}

func (w *world) killAll() {
	starts := w.killAllBut(nil)
	w.outage()
	w.inTurn(starts)
}

// damage lets a broker lose records, if the cluster can bear that. Sometimes the others are killed, too, so that no
// leader knows more.
func (w *world) damage(m *machine, hit func() (start func())) {
	if w.trashLacksReplica() {
		w.killOne()
		return
	}
	starts := []func(){hit()}
	if rand.N(3) == 0 {
		starts = append(starts, w.killAllBut(m)...)
	}
	w.outage()
	w.inTurn(starts)
	w.recoverFromFault()
	w.lastDamage.set(time.Now())
}

func (w *world) cutPowerOfOne() {
	m := w.anyBroker()
	w.damage(m, m.cutPower)
}

func (w *world) cutPowerOfAll() { w.blackOut(func() {}) }

// blackOut cuts the power of all machines. A script can change their disks while they are off.
func (w *world) blackOut(meanwhile func()) { w.blackOutBy((*machine).cutPower, meanwhile) }

// A halt ends the process of a broker, such as a power cut. It returns the next start.
type halt = func(*machine) (boot func())

func (w *world) blackOutBy(cut halt, meanwhile func()) {
	var boots []func()
	w.eachBroker(func(m *machine) { boots = append(boots, cut(m)) })
	w.mayCutRecords.Store(true)
	if !w.plan.syncsEachBatch() {
		w.noteBlackout()
	}
	meanwhile()
	w.outage()
	w.inTurn(boots)
	w.recoverFromFault((*world).cutPowerOfAll, (*world).cutPowerOfAll)
	w.lapseLatest()
	w.lastDamage.set(time.Now())
}

func (w *world) hadBlackout(from, to time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.blackouts, func(at time.Time) bool { return at.After(from) && at.Before(to) })
}

func (w *world) noteBlackout() {
	now := time.Now()
	w.lastBlackout.set(now)
	for _, t := range w.allTopics() {
		t.ledger.mayLoseSince(now.Add(-unsyncedFor))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blackouts = append(w.blackouts, now)
}

// mayHaveLost reports whether all machines have lost power soon after a write.
func (w *world) mayHaveLost(written time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.blackouts, func(at time.Time) bool { return at.After(written) && at.Sub(written) < unsyncedFor })
}

// lostBetween reports whether all machines have lost records between two times.
func (w *world) lostBetween(from, to time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.blackouts, func(at time.Time) bool { return at.After(from) && at.Before(to) })
}

// trashLacksReplica reports whether a topic was in the trash when a broker lost records. Nothing replicates it there,
// so the cluster has not recovered from that fault.
func (w *world) trashLacksReplica() bool {
	return slices.ContainsFunc(w.allTopics(), func(t *topic) bool {
		since := t.trashedAt.Load()
		return since != nil && w.lastDamage.after(*since)
	})
}

// missesLogDir reports whether the broker still counts each replica that it does not know as lost. That lasts for about
// a minute after a lost disk.
func (m *machine) missesLogDir() bool { return m.knownLogDirs() > len(logDirs) }

// knownLogDirs counts those in the store. It is 0 until the broker first registers.
func (m *machine) knownLogDirs() int {
	known, _ := coord.ReadKlammBroker(m.w.ctx, m.w.store.engine.Client(), cluster.BrokerID(m.id)) // fails only at the end
	return len(known.LogDirs)
}

// restartWith kills a broker, and gives it other disks, unless another broker has not recovered from that yet.
func (w *world) restartWith(m *machine, others disks) {
	if slices.ContainsFunc(w.brokers(), func(other *machine) bool { return other != m && other.missesLogDir() }) {
		w.killOne()
		return
	}
	w.damage(m, func() func() {
		m.kill()
		m.setDisks(others)
		return m.start
	})
}

func (w *world) loseDisk() {
	m, i := w.anyDisk()
	others := m.allDisks()
	others[i] = newDisk()
	if others[1-i].hasMovingCopy() {
		w.mayKeepLogs.Store(true) // the partial copy may be all that is left
	}
	w.restartWith(m, others)
}

func (d *disk) hasMovingCopy() bool {
	isMoving := func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-future") }
	return slices.ContainsFunc(must(d.files.ReadDir(".")), isMoving)
}

// rollBackDisks starts a broker with a snapshot or an older copy of its log dirs.
func (w *world) rollBackDisks() {
	m, isCopy := w.anyBroker(), rand.N(2) == 0
	w.note("  the disks of broker %d are saved, as a copy: %v", m.id, isCopy)
	older := m.allDisks()
	for i, d := range older {
		older[i] = d.withFiles(d.files.Clone())
		if isCopy {
			older[i].serial++
		}
	}
	w.sleep(aWhile(20 * time.Second))
	w.mayKeepLogs.Store(true) // those that the store has forgotten since
	if isCopy {
		m.noteLoneReplica() // the broker cannot tell a copy from a power cut
	}
	w.restartWith(m, older)
}

func (w *world) failDisk() {
	m, i := w.anyDisk()
	m.allDisks()[i].set(diskFails)
	w.outage()
	oneOf([]func(){m.kill, m.shutDown})()
	if rand.N(3) == 0 {
		w.note("  the disk still fails")
		m.start()
		w.outage()
		oneOf([]func(){m.kill, m.shutDown})()
	}
	m.allDisks()[i].set(diskWorks)
	m.start()
}

// loseWriteBack lets a disk refuse the pages that the kernel writes back, as a full thin volume does. The broker is
// restarted before or after it has seen the error, and the pages leave the cache before or after that restart.
func (w *world) loseWriteBack() {
	m, i := w.anyDisk()
	files := m.allDisks()[i].files
	w.damage(m, func() func() {
		files.RefuseWriteBack(true)
		if rand.N(2) == 0 {
			w.outage()
		}
		files.SyncUnseen()
		oneOf([]func(){m.kill, m.shutDown})()
		files.RefuseWriteBack(false)
		w.mayLoseWrites(m.allDisks())
		if rand.N(3) == 0 {
			w.note("  the lost pages leave the cache")
			files.DropCaches()
		}
		return m.start
	})
	files.DropCaches()
}

func (w *world) hangDisk() {
	m, i := w.anyDisk()
	m.allDisks()[i].set(oneOf([]diskState{diskHangsSyncs, diskHangsWrites}))
	w.outage()
	m.allDisks()[i].set(diskWorks)
}

// trashLimit is the free space below which the trash gives way with the setting strict-trash.
const trashLimit = diskBytes * 15 / 100

// fillDisks lets another program fill the disks of some brokers: just or well beyond the limit of the trash, below
// the floor, or to the last byte.
func (w *world) fillDisks() {
	all, leave := w.shuffledBrokers(), oneOf([]int64{trashLimit - 1000, diskBytes / 10, 1 << 20, 0})
	w.lastFullDisk.set(time.Now().Add(time.Hour))
	for _, m := range all[:1+rand.N(len(all))] {
		w.note("  the disks of broker %d have %d bytes left", m.id, leave)
		for _, d := range m.allDisks() {
			d.fill(leave)
			defer d.foreign.Store(0)
		}
	}
	w.outage()
	if rand.N(4) == 0 {
		w.mayFailLeaders()
		w.killOne()
		w.outage()
	}
	w.lastFullDisk.set(time.Now().Add(time.Second)) // brokers read the free space twice a second
}

// isolate cuts a broker off from the others and from the store. Clients still reach it.
func (w *world) isolate() {
	m := w.anyBroker()
	w.note("  it hits broker %d", m.id)
	defer m.cutLinks(m.peers()...)()
	w.cutStoreOff(m)
}

// cutLink stops the packets from one broker to another, and sometimes those back.
func (w *world) cutLink() {
	pair, bothWays := w.shuffledBrokers(), rand.N(2) == 0
	w.note("  from broker %d to %d, both ways: %v", pair[0].id, pair[1].id, bothWays)
	defer w.net.Cut(pair[0].host(), pair[1].host())()
	if bothWays {
		defer w.net.Cut(pair[1].host(), pair[0].host())()
	}
	w.outage()
}

// slowDownLink delays the packets from one broker to the others for good, so that its followers lag in each fault.
func (w *world) slowDownLink() {
	w.slowDownLinksOf(oneOf(w.brokers()), 100*time.Millisecond+rand.N(slowLinkMax-100*time.Millisecond))
}

func (w *world) slowDownLinksOf(m *machine, delay time.Duration) {
	w.note("  the packets of broker %d to the others take %v", m.id, delay)
	for _, peer := range m.peers() {
		w.net.Slow(m.host(), peer, delay)
	}
}

const slowLinkMax = 500 * time.Millisecond

// loseResponses lets the clients' requests reach a broker, and ends their connections before the responses arrive.
func (w *world) loseResponses() {
	defer w.net.Cut(w.anyBroker().host(), clientHost)()
	w.outage()
	w.net.Reset(clientHost)
}

func (w *world) cutStoreOff(from ...*machine) {
	for _, m := range from {
		m.process.Load().store.Disconnect()
	}
	w.outage()
	for _, m := range from {
		m.process.Load().store.Reconnect()
	}
}

func (w *world) stopStore()          { w.cutStoreOff(w.brokers()...) }
func (w *world) loseStoreResponses() { w.raise(&w.store.lossy) }
func (w *world) stopBucket()         { w.raise(&w.bucket.down) }

func (w *world) raise(fault *atomic.Bool) {
	fault.Store(true)
	w.outage()
	fault.Store(false)
}
