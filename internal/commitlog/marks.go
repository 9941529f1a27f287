package commitlog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A volume can be rolled back to a snapshot of the same start, and older files can be copied over the present ones. The
// log dir then has the right name and looks like that of a killed process. So a broker counts marks in each dir whose
// logs grow, and the witness has the count after the dir's name. A dir with fewer marks is an older copy. Unlike
// the table in ends.go, the marks also survive a clean shutdown and a reboot.

// markSeparator is between a name and its number of marks in a Witness.
const markSeparator = "#"

// splitWitnessed returns the name and the number of marks of an entry of a Witness.
func splitWitnessed(entry string) (name string, marks int64) {
	name, count, _ := strings.Cut(entry, markSeparator)
	marks, _ = strconv.ParseInt(count, 10, 64) // an entry without a count has no marks
	return name, marks
}

// confirms reports whether the dir is the one that the witness knows, with all marks of its last start.
func (w Witness) confirms(h DirHistory) bool {
	return slices.ContainsFunc(w, func(entry string) bool {
		name, marks := splitWitnessed(entry)
		return name == h.Before && marks <= h.Marks
	})
}

// Mark adds a mark to each log dir whose logs have changed their ends since its last one. It returns the witness with
// the present numbers of marks, which the caller must store. Only one goroutine may call it.
func (m *Manager) Mark(w Witness) Witness {
	ends := map[*logDir]int64{}
	for _, l := range m.knownLogs() {
		ends[l.dir] += l.LogEndOffset()
	}
	w = slices.Clone(w)
	for _, d := range m.dirs {
		if ends[d] != d.marked.ends && d.usable() == nil {
			if err := d.mark(); err != nil {
				m.log.Warn("cannot write to a log dir's list of replicas; a rollback of its volume may go unnoticed", "dir", d.path, "file", replicasFile, "err", err)
			} else {
				d.marked.ends, d.marked.count = ends[d], d.marked.count+1
			}
		}
		for i, entry := range w {
			if name, _ := splitWitnessed(entry); name == d.history.Start && d.marked.count > 0 {
				w[i] = fmt.Sprint(name, markSeparator, d.marked.count)
			}
		}
	}
	return w
}

// mark durably writes the dir's next mark.
func (d *logDir) mark() error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start.marks = d.marked.count + 1
	return r.add(d, r.start.marksLine(), 1, true)
}

func (s registerStart) marksLine() string { return registerLine(fmt.Sprint("marks ", s.marks)) }
