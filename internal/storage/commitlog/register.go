package commitlog

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// replicasFile lists the replicas in a log dir, including those without records, which have no directory. Kafka ignores
// the file.
//
// Each line has the CRC-32C of the rest of the line in hex, followed by the rest:
//
//	begin 1 <start> <start before> <boot> whole|partial    one line, the first
//	boot <boot>                                            the machine's start in which the dir is used, from here on
//	+ <topic id> <partition> <topic>                       the dir holds the replica
//	? <topic id> <partition> <topic>                       it does, but records may be missing from it
//	! <topic id> <partition> <topic>                       it does, but its files were lost
//	- <topic id> <partition> <topic>                       it does not any more
//
// A start replaces the file. After that, lines are only appended. The last line about a partition is the valid one. "-"
// is an unknown value.
const replicasFile = ".klamm_replicas"

const (
	registerVersion = "1"
	noValue         = "-"
	// registerSlack is the number of outdated lines above which the file is replaced while the broker runs.
	registerSlack = 1000
)

// heldReplica is the entry of a register for one partition.
type heldReplica struct {
	id         cluster.TopicID
	incomplete bool
	lost       bool // see Log.lost
}

// entry returns the log's entry for the register.
func (l *Log) entry() heldReplica {
	incomplete := l.incomplete.Load()
	return heldReplica{id: l.TopicID(), incomplete: incomplete, lost: incomplete && l.lost.Load()}
}

// matches reports whether the entry is for the topic with this id. An unknown id matches any.
func (h heldReplica) matches(id cluster.TopicID) bool {
	return h.id == id || h.id.IsZero() || id.IsZero()
}

// register is the replicasFile of one log dir.
type register struct {
	mu    sync.Mutex // guards the fields below, and is held while the file is written; a leaf lock
	start registerStart
	held  map[cluster.TopicPartition]heldReplica
	file  vfs.File
	size  int64
	lines int // number of lines in the file
	// unfinished is set if the last rewrite has failed, for instance because of too many open files.
	unfinished bool
}

// registerStart is the first line of a register.
type registerStart struct {
	id, before string // random names of this start and the previous one; "" if unknown
	boot       string // see logDir.boot
	// whole is set if the register lists every replica of the dir. If it was created next to the data of another
	// program, it does not do so until the controller has named all replicas of this broker.
	whole bool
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
	// Start is a random name of this start. Before is the name of the dir's previous start, or "" if unknown. If a
	// witness has stored another name than Before for that start, the dir was replaced by an older copy.
	Start, Before string
}

func registerLine(text string) string {
	return fmt.Sprintf("%08x %s\n", crc32.Checksum([]byte(text), castagnoli), text)
}

// checkedLine returns the text of a line from registerLine, and reports whether its checksum is right.
func checkedLine(line string) (text string, ok bool) {
	sum, text, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	want, err := strconv.ParseUint(sum, 16, 32)
	return text, ok && err == nil && uint32(want) == crc32.Checksum([]byte(text), castagnoli)
}

func (s registerStart) line() string {
	or := func(v string) string {
		if v == "" {
			return noValue
		}
		return v
	}
	extent := "partial"
	if s.whole {
		extent = "whole"
	}
	return registerLine(strings.Join([]string{"begin", registerVersion, or(s.id), or(s.before), or(s.boot), extent}, " "))
}

func (h heldReplica) line(tp cluster.TopicPartition) string {
	sign := "+"
	if h.lost {
		sign = "!"
	} else if h.incomplete {
		sign = "?"
	}
	return registerLine(fmt.Sprintf("%s %s %d %s", sign, h.id, tp.Partition, tp.Topic))
}

// decodeRegister parses a register. damaged is the number of unreadable lines. A power cut may leave one at the end.
func decodeRegister(data []byte) (start registerStart, held map[cluster.TopicPartition]heldReplica, damaged int) {
	held = map[cluster.TopicPartition]heldReplica{}
	begun := false
	for line := range strings.Lines(string(data)) {
		text, ok := checkedLine(line)
		if !ok {
			damaged++
			continue
		}
		f := strings.Fields(text)
		switch {
		case len(f) == 6 && f[0] == "begin" && f[1] == registerVersion:
			known := func(v string) string { return strings.TrimPrefix(v, noValue) }
			start, begun = registerStart{id: known(f[2]), before: known(f[3]), boot: known(f[4]), whole: f[5] == "whole"}, true
		case len(f) == 2 && f[0] == "boot":
			start.boot = f[1]
		case len(f) == 4:
			id, err := cluster.ParseTopicID(f[1])
			p, perr := strconv.ParseInt(f[2], 10, 32)
			if err != nil || perr != nil {
				damaged++
				continue
			}
			tp := cluster.TopicPartition{Topic: f[3], Partition: int32(p)}
			if f[0] == noValue {
				delete(held, tp)
			} else {
				held[tp] = heldReplica{id: id, incomplete: f[0] != "+", lost: f[0] == "!"}
			}
		default:
			damaged++
		}
	}
	if damaged > 0 || !begun {
		start.whole = false
	}
	return start, held, damaged
}

// openRegister reads the dir's register and starts a new one with its entries. isNew is set if the dir has no
// meta.properties.
func (d *logDir) openRegister(isNew bool) error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	data, err := vfs.ReadFile(d.fs, replicasFile)
	if err != nil && !isNotExist(err) {
		return err
	}
	last, held, damaged := decodeRegister(data)
	if damaged > 0 {
		d.m.log.Warn("a log dir's list of replicas is damaged; assuming that replicas without records are complete until the controller names them",
			"dir", d.path, "file", replicasFile, "lines", damaged)
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // crypto/rand.Read never fails
	r.held = held
	// Keep the previous boot until noteBoot. If this start is killed early, the next one still sees the evidence of a
	// power cut.
	r.start = registerStart{id: hex.EncodeToString(id[:]), before: last.id, boot: last.boot, whole: last.whole || isNew && len(data) == 0}
	d.history = DirHistory{New: isNew, Start: r.start.id, Before: last.id, PowerCut: !isNew && (last.boot == "" || last.boot != d.boot())}
	return r.rewrite(d)
}

// boot identifies the machine's present boot together with this copy of the dir, or is "" if the boot is unknown. A
// copy that was made while the broker ran lacks the later records, like a dir after a power cut. Without the identity
// of a file it would look like the complete dir of a killed process.
func (d *logDir) boot() string {
	if id := vfs.Identity(d.fs, metaFile); id != "" && d.m.o.BootID != "" {
		return d.m.o.BootID + "/" + id
	}
	return d.m.o.BootID
}

// noteBoot records the present boot, after the consequences of a power cut were handled. It need not be durable,
// because the machine's boot is a different one after the next power cut. The caller holds mu.
func (r *register) noteBoot(d *logDir) error {
	if boot := d.boot(); r.start.boot != boot && boot != "" {
		r.start.boot = boot
		return r.add(d, registerLine("boot "+boot), 1, false)
	}
	return nil
}

// wasClean records that the last shutdown was clean.
func (d *logDir) wasClean() error {
	d.history.Clean, d.history.PowerCut = true, false
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	return d.register.noteBoot(d)
}

// rewrite replaces the file with one without outdated lines. The caller holds mu.
func (r *register) rewrite(d *logDir) error {
	tps := make([]cluster.TopicPartition, 0, len(r.held))
	for tp := range r.held {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	var b bytes.Buffer
	b.WriteString(r.start.line())
	for _, tp := range tps {
		b.WriteString(r.held[tp].line(tp))
	}
	r.unfinished = true
	if err := errors.Join(r.closeFile(), vfs.WriteFileAtomic(d.fs, replicasFile, b.Bytes())); err != nil {
		return err
	}
	f, err := d.fs.OpenFile(replicasFile, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	r.file, r.size, r.lines, r.unfinished = f, int64(b.Len()), len(tps)+1, false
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
		b.WriteString(h.line(l.tp))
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
	return d.ioError(fmt.Errorf("write %s: %w", replicasFile, err))
}

// leave records that the dir does not hold the partitions any more. It need not be durable: a power cut can only
// restore the entry of a deleted topic, or of a replica that the controller will assign to this broker as a new one.
func (d *logDir) leave(tps []cluster.TopicPartition) error {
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
			b.WriteString(registerLine(fmt.Sprintf("%s %s %d %s", noValue, h.id, tp.Partition, tp.Topic)))
			lines++
		}
	}
	if lines == 0 {
		return nil
	}
	if err := r.add(d, b.String(), lines, false); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", replicasFile, err))
	}
	return nil
}

// miss marks replicas without a directory that had files according to a checkpoint, or may have had some because there
// are no checkpoints. It is called while the dir is loaded.
func (d *logDir) miss(found map[cluster.TopicPartition]bool, points, marks map[cluster.TopicPartition]int64, hasCheckpoints bool) error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	emptied := d.history.New && !hasCheckpoints && len(found) == 0 // rm -r DIR/* leaves the register
	var missing []cluster.TopicPartition
	for tp, had := range r.held {
		_, flushed := points[tp]
		_, committed := marks[tp]
		if found[tp] || hasCheckpoints && !flushed && !committed {
			continue
		}
		h := heldReplica{id: had.id, incomplete: true, lost: had.lost || emptied || hasCheckpoints}
		if hasCheckpoints && !had.lost {
			d.vanished = append(d.vanished, tp)
		}
		if h != had {
			r.held[tp], missing = h, append(missing, tp)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	d.m.log.Warn("partitions that may have had records have no directory, the replicas have to copy the records from a leader",
		"dir", d.path, "partitions", len(missing), "first", slices.MinFunc(missing, cluster.TopicPartition.Compare).String())
	return r.rewrite(d)
}

// setWhole records that the register lists every replica of the dir. The controller names all replicas of a broker when
// that has registered. So this is true when the broker has served for a while after that.
func (d *logDir) setWhole() error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start.whole || !d.m.told.Load() || !d.online() {
		return nil
	}
	r.start.whole = true
	if err := r.rewrite(d); err != nil {
		return d.ioError(fmt.Errorf("write %s: %w", replicasFile, err))
	}
	return nil
}

// home returns the online dir whose register lists a replica. whole is false if the registers are not sufficient,
// because one of them does not list all replicas of its dir, or because a dir is offline.
func (m *Manager) home(tp cluster.TopicPartition, id cluster.TopicID) (d *logDir, h heldReplica, whole bool) {
	whole = true
	for _, d := range m.dirs {
		if !d.online() {
			whole = false
			continue
		}
		r := &d.register
		r.mu.Lock()
		h, ok := r.held[tp]
		whole = whole && r.start.whole
		r.mu.Unlock()
		if ok && h.matches(id) {
			return d, h, true
		}
	}
	return nil, h, whole
}

// MayLieOffline reports whether a partition without a log here has one that could not be loaded, or may have one in an
// offline log dir. The latter is not possible if an online dir lists the replica, which then was never written.
func (m *Manager) MayLieOffline(tp cluster.TopicPartition) bool {
	m.mu.RLock()
	l := m.logs[tp]
	m.mu.RUnlock()
	if l != nil && l.broken.Load() != nil {
		return true
	}
	if !m.HasOfflineDir() {
		return false
	}
	d, _, _ := m.home(tp, cluster.TopicID{})
	return d == nil
}

// RecordReplicas durably records that this broker holds the replicas, with one sync for each log dir. The broker calls
// it before it reports to the controller that it leads or follows them. After that, a replica without records can be
// distinguished from one that was lost with its log dir (see Log.Complete). The call is cheap for logs that are already
// recorded. The error names a log dir that has failed.
func (m *Manager) RecordReplicas(logs []*Log) error {
	m.told.Store(true)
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
	return errors.Join(errs...)
}

// SetComplete durably records whether replicas have every record that this broker acknowledged for them. That is true
// when a replica has caught up with a leader, and false when there is proof that records are missing.
func (m *Manager) SetComplete(logs []*Log, complete bool) error {
	for _, l := range logs {
		l.incomplete.Store(!complete)
		l.lost.Store(l.lost.Load() && !complete)
	}
	return m.RecordReplicas(logs)
}

// Complete reports whether the log has every record that this broker acknowledged for the replica, according to its log
// dirs. It is false for a replica that is not new and has no trace in any log dir, because its dir was emptied or
// replaced. It stays false until SetComplete, also after restarts.
//
// A partition looks the same if its controller died before it notified any broker. Then no replica is complete, and
// none has ever had a record.
func (l *Log) Complete() bool { return !l.incomplete.Load() }
