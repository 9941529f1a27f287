package commitlog

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// registerSlack is the number of outdated lines above which the register is replaced while the broker runs.
const registerSlack = 1000

// entry returns the log's entry for the register.
func (l *Log) entry() logfile.Registered {
	return logfile.Registered{ID: l.TopicID(), Missing: integrity.Lasting(l.foundFacts())}
}

// register is the logfile.Replicas of one log dir.
type register struct {
	mu    sync.Mutex // guards the fields below, and is held while the file is written; only endTable.mu is taken after it
	start logfile.RegisterStart
	held  map[cluster.TopicPartition]logfile.Registered
	file  vfs.File
	size  int64
	lines int // number of lines in the file
	// unfinished is set if the last rewrite has failed, for instance because of too many open files.
	unfinished bool
}

// entryOf returns the entry of a partition, or the zero value.
func (r *register) entryOf(tp cluster.TopicPartition) logfile.Registered {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held[tp]
}

// isWhole reports whether the register lists every replica of its dir.
func (r *register) isWhole() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.start.Whole
}

// DirHistory describes a log dir at this start.
type DirHistory struct {
	// New is set if the dir had no meta.properties. It is empty, or was emptied.
	New bool
	// Clean is set if the last shutdown was clean.
	Clean bool
	// PowerCut is set if the machine has stopped, or may have, before all data was on disk. Records that were not
	// synced may be missing. It is also set for a copy of a dir that was in use.
	PowerCut bool
	// NoReboot is set if nothing points to another boot of the machine. A PowerCut then only means that the dir is a
	// copy, that Kafka has used it, or that its first start was interrupted.
	NoReboot bool
	// Start is a random name of this start. Before is the name of the dir's previous start, or "" if unknown.
	Start, Before string
	// Witnessed is the same as Before, unless that start ended before the witness had its name. It is then the earlier
	// start of this dir that the witness has: no record was acknowledged since, because a broker stores its names before
	// it serves. If the witness lacks this name, the dir was replaced by an older copy.
	Witnessed string

	rebooted bool // the dir was last used in another boot of the machine
}

// openRegister reads the dir's register and starts a new one with its entries. isNew is set if the dir has no
// meta.properties.
func (d *logDir) openRegister(isNew bool) error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	data, err := vfs.ReadFile(d.fs, logfile.Replicas)
	if err != nil && !isNotExist(err) {
		return err
	}
	last, held, damaged := logfile.DecodeRegister(data)
	if damaged > 0 {
		d.m.log.Warn("a log dir's list of replicas is damaged; assuming that replicas without records are complete until the controller names them",
			"dir", d.path, "file", logfile.Replicas, "lines", damaged)
	}
	isClean, marked, err := d.readCleanMark()
	if err != nil {
		return err
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // crypto/rand.Read never fails
	r.held = held
	witnessed := last.ID
	if slices.Contains(d.m.o.Witness, last.Before) && !slices.Contains(d.m.o.Witness, last.ID) {
		witnessed = last.Before
	}
	// Keep the previous boot until noteBoot. If this start is killed early, the next one still sees the evidence of a
	// power cut.
	r.start = logfile.RegisterStart{ID: hex.EncodeToString(id[:]), Before: witnessed, Boot: last.Boot, Whole: last.Whole || isNew && len(data) == 0}
	lastBoot, _, _ := strings.Cut(last.Boot, "/")
	d.history = DirHistory{New: isNew, Clean: isClean, Start: r.start.ID, Before: last.ID, Witnessed: witnessed,
		rebooted: d.m.o.BootID != "" && lastBoot != "" && lastBoot != d.m.o.BootID,
		NoReboot: d.m.o.BootID != "" && (lastBoot == d.m.o.BootID || lastBoot == "" && damaged == 0),
		PowerCut: !isNew && !isClean && (last.Boot == "" || last.Boot != d.boot())}
	if err := d.replayJournal(last.ID, isClean); err != nil { // the new register would not know its start
		return err
	}
	former := d.findEnds(marked, int64(len(data)))
	d.former = &former
	d.inheritEnds()
	return r.rewrite(d)
}

// boot identifies the machine's present boot together with this copy of the dir, or is "" if the boot is unknown. A
// copy that was made while the broker ran lacks the later records, like a dir after a power cut. Without the identity
// of a file it would look like the complete dir of a killed process.
func (d *logDir) boot() string {
	if id := vfs.Identity(d.fs, logfile.Meta); id != "" && d.m.o.BootID != "" {
		return d.m.o.BootID + "/" + id
	}
	return d.m.o.BootID
}

// noteBoot records the present boot, after the consequences of a power cut were handled. It need not be durable,
// because the machine's boot is a different one after the next power cut. The caller holds mu.
func (r *register) noteBoot(d *logDir) error {
	if boot := d.boot(); r.start.Boot != boot && boot != "" {
		r.start.Boot = boot
		return r.add(d, logfile.BootLine(boot), 1, false)
	}
	return nil
}

// rewrite replaces the file with one without outdated lines. The caller holds mu.
func (r *register) rewrite(d *logDir) error {
	tps := make([]cluster.TopicPartition, 0, len(r.held))
	for tp := range r.held {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	var b bytes.Buffer
	b.WriteString(r.start.Line())
	for _, tp := range tps {
		b.WriteString(r.held[tp].Line(tp))
	}
	r.unfinished = true
	d.noteRegisterSize(0) // the new file may be shorter
	if err := errors.Join(r.closeFile(), vfs.WriteFileAtomic(d.fs, logfile.Replicas, b.Bytes())); err != nil {
		return err
	}
	f, err := d.fs.OpenFile(logfile.Replicas, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	r.file, r.size, r.lines, r.unfinished = f, int64(b.Len()), len(tps)+1, false
	d.noteRegisterSize(r.size)
	return nil
}

func (r *register) closeFile() error {
	if r.file == nil {
		return nil
	}
	f := r.file
	r.file = nil
	return f.Close()
}

// add appends lines. The caller holds mu.
func (r *register) add(d *logDir, text string, lines int, durably bool) error {
	if r.lines+lines > 2*len(r.held)+registerSlack || r.unfinished {
		return r.rewrite(d) // held has the new entries
	}
	if r.file == nil {
		return os.ErrClosed
	}
	if _, err := r.file.WriteAt([]byte(text), r.size); err != nil {
		return err
	}
	r.size += int64(len(text))
	r.lines += lines
	d.noteRegisterSize(r.size)
	if durably {
		return r.file.Sync()
	}
	return nil
}

// enter durably records that the dir holds the replicas, with one sync.
func (d *logDir) enter(logs []*Log) error {
	if err := d.usable(); err != nil {
		return err
	}
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	var b strings.Builder
	var entered []cluster.TopicPartition
	for _, l := range logs {
		h := l.entry()
		if had, ok := r.held[l.tp]; l.gone.Load() || ok && had == h {
			continue
		}
		r.held[l.tp] = h
		b.WriteString(h.Line(l.tp))
		entered = append(entered, l.tp)
	}
	err := r.noteBoot(d)
	if err == nil && len(entered) > 0 {
		err = r.add(d, b.String(), len(entered), true)
	}
	if err == nil {
		return nil
	}
	for _, tp := range entered {
		delete(r.held, tp) // so that the next call writes it again
	}
	return d.ioError(fmt.Errorf("write %s: %w", logfile.Replicas, err))
}

// leave records that the dir does not hold the partitions any more. It need not be durable: a power cut can only
// restore the entry of a deleted topic, or of a replica that the controller will assign to this broker as a new one.
func (d *logDir) leave(tps []cluster.TopicPartition) error {
	d.led.forget(tps...)
	if err := d.usable(); err != nil {
		return err
	}
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	var b strings.Builder
	lines := 0
	for _, tp := range tps {
		if h, ok := r.held[tp]; ok {
			delete(r.held, tp)
			b.WriteString(h.LeftLine(tp))
			lines++
		}
	}
	if lines == 0 {
		return nil
	}
	if err := r.add(d, b.String(), lines, false); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", logfile.Replicas, err))
	}
	return nil
}

// lengthenRegister repeats a line of the register, whose size then shows a rollback of the dir to an earlier moment. It
// is for records that neither the register nor the table of ends knows yet.
func (d *logDir) lengthenRegister() error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start.Boot == "" { // such a system has no table of ends
		return nil
	}
	if err := r.add(d, logfile.BootLine(r.start.Boot), 1, false); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", logfile.Replicas, err))
	}
	return nil
}

// syncRegister makes the register durable.
func (d *logDir) syncRegister() error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.add(d, "", 0, true); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", logfile.Replicas, err))
	}
	return nil
}

// setWhole records that the register lists every replica of the dir. The controller names all replicas of a broker when
// that has registered. So this is true when the broker has served for a while after that.
func (d *logDir) setWhole() error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start.Whole || !d.m.named.Load() || !d.online() {
		return nil
	}
	r.start.Whole = true
	if err := r.rewrite(d); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", logfile.Replicas, err))
	}
	return nil
}

// home returns the online dir whose register lists a replica. whole is false if the registers are not sufficient,
// because one of them does not list all replicas of its dir, or because a dir is offline.
func (m *Manager) home(tp cluster.TopicPartition, id cluster.TopicID) (d *logDir, h logfile.Registered, whole bool) {
	whole = true
	for _, d := range m.dirs {
		if !d.online() {
			whole = false
			continue
		}
		r := &d.register
		r.mu.Lock()
		h, ok := r.held[tp]
		whole = whole && r.start.Whole
		r.mu.Unlock()
		if ok && (h.ID == id || h.ID.IsZero() || id.IsZero()) {
			return d, h, true
		}
	}
	return nil, h, whole
}

// MayLieOffline reports whether a partition without a log here has one that could not be loaded, or may have one in an
// offline log dir. The latter is not possible if an online dir lists the replica, which then was never written. The
// replica of another topic of the same name does not count. A zero id stands for any topic.
func (m *Manager) MayLieOffline(tp cluster.TopicPartition, id cluster.TopicID) bool {
	m.mu.RLock()
	l := m.logs[tp]
	m.mu.RUnlock()
	if l != nil && l.broken.Load() != nil {
		return true
	}
	if !m.HasOfflineDir() {
		return false
	}
	d, _, _ := m.home(tp, id)
	return d == nil
}

// RecordReplicas durably records that this broker holds the replicas, with one sync for each log dir. The broker calls
// it before it reports to the controller that it leads or follows them. After that, a replica without records can be
// distinguished from one that was lost with its log dir (see Log.Complete). The call is cheap for logs that are already
// recorded. The error names a log dir that has failed.
func (m *Manager) RecordReplicas(logs []*Log) error {
	var errs []error
	for _, d := range m.dirs {
		var here []*Log
		for _, l := range logs {
			if l.dir == d {
				here = append(here, l)
			}
		}
		if len(here) > 0 {
			errs = append(errs, d.enter(here))
		}
	}
	if !m.named.Swap(true) {
		for _, d := range m.dirs {
			d.noteNamed()
		}
	}
	return errors.Join(errs...)
}
