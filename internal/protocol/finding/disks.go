package finding

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/klammapi"
)

// DiskFull is the used share of a disk from which it is reported.
const DiskFull = 0.85

func (s State) diskFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		subject := fmt.Sprintf("broker %d", b.ID)
		if b.Dirs != "" {
			out = append(out, Finding{Code: "log-dir-failed", Severity: Error, Subject: subject, What: fmt.Sprintf("Broker %d has a failed log dir: %s.", b.ID, b.Dirs),
				Means: "Other brokers lead its partitions. Partitions without another copy are offline.", Ends: "It does not end by itself. Repair the disk and restart the broker.", Next: "klamm broker list"})
		}
		if total := float64(b.Free) + float64(b.Bytes); b.Free >= 0 && b.Bytes > 0 && float64(b.Bytes)/total > DiskFull {
			out = append(out, Finding{Code: "disk-nearly-full", Severity: Warning, Subject: subject, What: fmt.Sprintf("Broker %d has only %s left on its disks.", b.ID, b.Free),
				Means: "When a disk is full, the broker cannot write records.", Ends: "It ends only if old records expire faster than new ones are written. Reduce the retention, or move partitions to other brokers.", Next: "klamm topic list"})
		}
	}
	return out
}

// trashAhead is how many percent before the limit the trash is reported.
const trashAhead = 5

// TrashThreatened reports whether a disk of a broker is so full that its deleted topics are removed, or will soon be.
func TrashThreatened(r klammapi.TrashRules, b klammapi.Broker) bool {
	return b.Total > 0 && r.Percent > 0 && b.FullestDisk() >= r.Percent-trashAhead
}

// trashFindings reports deleted topics that will soon be removed from a full disk.
func (s State) trashFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		if !TrashThreatened(s.Rules, b) {
			continue
		}
		used := b.FullestDisk()
		here := slices.DeleteFunc(slices.Clone(s.Trash), func(d klammapi.DeletedTopic) bool { return d.On[b.ID] <= 0 })
		if len(here) == 0 {
			continue
		}
		first := slices.MinFunc(here, func(a, b klammapi.DeletedTopic) int { return a.DeletedAt.Compare(b.DeletedAt) })
		out = append(out, Finding{Code: "trash-gives-way", Severity: Warning, Subject: fmt.Sprintf("broker %d", b.ID),
			What:  fmt.Sprintf("A disk of broker %d is %.0f %% full: deleted topics are removed from %.0f %% on.", b.ID, used, s.Rules.Percent),
			Means: fmt.Sprintf("%s is removed first, and cannot be restored after that. Other topics are not affected.", first.Topic),
			Ends:  "It ends when the disks have more free space.", Next: "klamm trash list"})
	}
	return out
}
