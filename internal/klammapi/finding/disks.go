package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// DiskFull is the used share of a disk from which it is reported.
const DiskFull = 0.85

func (s State) diskFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		subject := fmt.Sprintf("broker %d", b.ID)
		if b.Dirs != "" {
			out = append(out, Finding{Code: "log-dir-failed", Severity: Error, Subject: subject, What: fmt.Sprintf("Broker %d has a failed log dir: %s.", b.ID, b.Dirs),
				Means: "The replicas in it are offline, and so are their partitions unless another replica can lead.",
				Ends:  "Repair the disk and restart the broker.", Next: "klamm broker list"})
		}
		for _, v := range b.Volumes {
			out = append(out, volumeFindings(v, subject)...)
		}
		// Kafka's sizes include space that df leaves out, so only the records count for brokers without volumes.
		total := float64(b.Free) + float64(b.Bytes)
		if len(b.Volumes) == 0 && b.Free >= 0 && b.Bytes > 0 && float64(b.Bytes)/total > DiskFull {
			out = append(out, Finding{Code: "disk-nearly-full", Severity: Warning, Subject: subject, What: fmt.Sprintf("Broker %d has only %s left on its disks.", b.ID, b.Free),
				Means: "When a disk is full, the broker cannot write records.",
				Ends:  "Reduce the retention, or reassign partitions to other brokers.", Next: "klamm topic list"})
		}
	}
	return out
}

func volumeFindings(v klammapi.Volume, subject string) (out []Finding) {
	disk := fmt.Sprintf("The disk of broker %d", v.Broker)
	if v.Name() != "" {
		disk += " at " + v.Name()
	}
	freeSpace, next := "Delete topics or records, shorten a retention, reassign partitions, or add space.", "klamm topic list"
	if v.Logs+v.Trash < v.Total/100 { // also a volume with only etcd
		freeSpace, next = "Remove files of other programs, or add space.", "Look for large files on that volume."
	}
	if v.PurgesFreeNothing {
		freeSpace = "The last purge freed no space, so klamm has stopped purging the trash. " +
			"Remove snapshots of the volume, or add space."
		next = "Look for snapshots of that volume. Without any, use `klamm trash purge`."
	}
	switch used := max(v.UsedPercent(), v.InodesPercent()); {
	case v.State == klammapi.VolumeHangs, v.State == klammapi.VolumeUnsteady:
		what := fmt.Sprintf("%s hangs: no write completes (%s).", disk, v.Use())
		if v.State == klammapi.VolumeUnsteady {
			what = disk + " hung recently, and is not stable yet."
		}
		out = append(out, Finding{Code: "disk-hangs", Severity: Error, Subject: subject, What: what,
			Means: "Other brokers lead its partitions. Those without another replica in the ISR wait for the disk.",
			Ends:  "The broker returns by itself when the disk works again.",
			Next:  "Check the device and the kernel's log. If the disk does not recover, kill the broker."})
	case v.State == klammapi.VolumeFull:
		out = append(out, Finding{Code: "disk-full", Severity: Error, Subject: subject,
			What: fmt.Sprintf("%s is full: %s.", disk, v.Use()),
			Means: "Replicas on it accept no new records, so producers wait unless enough other replicas have space. " +
				v.Content(),
			Ends: freeSpace + " Writes then resume by themselves.", Next: next})
	case used > 100*DiskFull, v.Shrinks():
		out = append(out, Finding{Code: "disk-nearly-full", Severity: Warning, Subject: subject,
			What:  fmt.Sprintf("%s is %s.", disk, v.Use()),
			Means: fmt.Sprintf("It stops accepting records when only %s is free. %s", v.Floor, v.Content()),
			Ends:  freeSpace, Next: next})
	case v.Fills() != nil:
		out = append(out, fillingFinding(v, disk, subject))
	}
	if len(v.Waiting) > 0 {
		out = append(out, Finding{Code: "reassignment-waits-for-space", Severity: Warning, Subject: subject,
			What: fmt.Sprintf("%s has no space for the replicas that are being reassigned to it: %s.", disk,
				klammapi.Some(v.Waiting)),
			Means: "The reassignment is paused, to keep space for new records. The current replicas stay.",
			Ends:  "Free space, for example by purging entries of `klamm undo list`, or run `klamm reassign cancel`.",
			Next:  "klamm reassign status"})
	}
	return out
}

// fillingFinding reports a volume that still has room, but not for the rates and retentions of its topics.
func fillingFinding(v klammapi.Volume, disk, subject string) Finding {
	f := Finding{Code: "disk-will-fill", Severity: Warning, Subject: subject, What: fmt.Sprintf("%s is %s.", disk, v.Use()),
		Means: "At the current rates, its topics fill it before retention deletes enough. It then accepts no new records.",
		Ends:  "Shorten a retention, set retention.bytes, reassign partitions, or add space.", Next: "klamm topic list"}
	if topic := v.Filling.Topic; topic != "" {
		f.Means += " Topic " + topic + " grows most."
		f.Next = shell.Command("klamm topic describe", topic)
	}
	if !v.Filling.Firm {
		f.Severity = Info
		f.Ends += " This becomes a warning if the rates last."
	}
	return f
}

// TrashThreatened reports whether a disk of a broker is so full that its deleted topics are removed, or will soon be.
func TrashThreatened(b klammapi.Broker) bool {
	return slices.ContainsFunc(b.Volumes, func(v klammapi.Volume) bool { return v.TrashThreatened })
}

// trashFindings reports deleted topics that will soon be removed from a full disk.
func (s State) trashFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		if !TrashThreatened(b) {
			continue
		}
		used := b.FullestDisk()
		here := slices.DeleteFunc(slices.Clone(s.Trash), func(d klammapi.DeletedTopic) bool { return d.On[b.ID] <= 0 || d.Displaced })
		if len(here) == 0 {
			continue
		}
		first := slices.MinFunc(here, func(a, b klammapi.DeletedTopic) int { return a.DeletedAt.Compare(b.DeletedAt) })
		if at := slices.IndexFunc(here, func(d klammapi.DeletedTopic) bool { return d.Merged != nil }); at >= 0 {
			first = here[at]
		}
		out = append(out, Finding{Code: "trash-gives-way", Severity: Warning, Subject: fmt.Sprintf("broker %d", b.ID),
			What:  fmt.Sprintf("A disk of broker %d is %.0f %% full, and may soon need the space of deleted topics.", b.ID, used),
			Means: fmt.Sprintf("The oldest, such as %s, are then purged, and cannot be restored after that.", first.Topic),
			Ends:  "Free some disk space, or restore the topics that you still need.", Next: "klamm trash list"})
	}
	return out
}
