// Package integrity judges whether a replica's log has every record that its broker has acknowledged for it. It has no
// IO: package commitlog collects the facts, and the simulator makes them up. docs/internals/durability.md explains
// where each fact comes from.
//
// The zero value of each fact gives no reason for doubt.
package integrity

import "klamm/internal/protocol/cluster"

// Stop is how the last use of a log dir has ended.
type Stop uint8

const (
	// Clean: the broker closed its logs and made them durable. It also stands for a log that is younger than this
	// start.
	Clean Stop = iota
	// Unknown: the dir has neither meta.properties nor the mark of a clean stop. It is new, or was filled by hand.
	Unknown
	// Killed: the process ended, and the machine kept running with the same dir.
	Killed
	// PowerCut: the machine stopped before everything was on disk, or may have. A copy of a dir in use looks the same.
	PowerCut
)

// Ends is the state of the table in which a broker keeps the ends of a dir's logs, apart from the logs.
type Ends uint8

const (
	// EndsNotKept: there was no table, as in a dir of Kafka.
	EndsNotKept Ends = iota
	// EndsKnown: the table is that of the last start, and the dir has every replica in it. Facts.Short has the result
	// for each log.
	EndsKnown
	// EndsLost: the table is gone or belongs to another start, or the dir lacks replicas that it knows.
	EndsLost
)

// Dir has the facts about a log dir at a start.
type Dir struct {
	Stop Stop
	Ends Ends
	// OlderCopy is set if the dir's last start is not the one that the metadata store knows.
	OlderCopy bool
}

// Files is what a start has found of a replica.
type Files uint8

const (
	// Present: the replica has a directory.
	Present Files = iota
	// NeverWritten: a register lists the replica, and the checkpoints do not.
	NeverWritten
	// Unrecorded: a register lists the replica, but there are no checkpoints to show whether it had a directory.
	Unrecorded
	// Vanished: a checkpoint lists the replica, and its directory is missing.
	Vanished
	// Removed: the log dir was emptied except for its register, or the directory belonged to another topic.
	Removed
	// NoTrace: no log dir knows the replica, although the controller does not call it new.
	NoTrace
)

// Dirs tells whether a broker has all log dirs of its last start.
type Dirs uint8

const (
	// AllDirsHere: none is missing.
	AllDirsHere Dirs = iota
	// DirsNotCompared: the metadata store has not been asked.
	DirsNotCompared
	// DirsMissing: a dir is gone, was emptied, or was replaced by an older copy.
	DirsMissing
)

// Facts is all that is known about a replica. The zero value is a complete one.
type Facts struct {
	// Dir describes the replica's log dir, if the replica is older than this start.
	Dir   Dir
	Files Files
	// Noted is an earlier verdict. It lasts until the replica has caught up with a leader, or was chosen to lead.
	Noted cluster.MissingRecords
	// Short is set if the log ends before its checkpoint or its entry in the table of ends, or has lost a segment.
	Short bool
	// FormerEnd is that checkpoint or entry, if Short is set because of it. It only tells people what is lost.
	FormerEnd int64
	// Hole is set while segments before the active one are lost.
	Hole bool
	// HasRecords is set if the log has records now.
	HasRecords bool
	// Reached is the latest state of the partition whose beginning the log reaches.
	Reached cluster.StateEpochs

	// These only matter for NoTrace. PartialRegister is set if a register does not list all replicas of its dir.
	Dirs            Dirs
	PartialRegister bool
}

// Verdict is the judgement of a replica.
type Verdict struct {
	Missing cluster.MissingRecords
	// Reason explains a doubt to people. It is empty if nothing is missing.
	Reason string
	// CompleteTo bounds the doubt: the log has every record that was acknowledged before this state of the partition.
	CompleteTo cluster.StateEpochs
}

// Judge returns the verdict about a replica. The first match decides:
//
//	segments before the active one are lost                 SegmentsMissing
//	its files are lost                                      AllMissing; EndMissing once it has copied records
//	its files are missing and may have had records          EndMissing
//	it is too short, or was in doubt before                 EndMissing
//	power cut, older copy, or the table of ends is lost     EndMissing
//	no clean stop, and no table of ends                     EndUnproven
//	otherwise                                               NothingMissing
//
// A power cut, a rollback and an older copy all leave the beginning of a log. So a log without a hole is complete up to
// the state that it reaches, whatever it lacks after that.
func Judge(f Facts) Verdict {
	doubt := func(reason string) Verdict { return Verdict{cluster.EndMissing, reason, f.Reached} }
	switch lost := f.whyLost(); {
	case f.Hole:
		return Verdict{Missing: cluster.SegmentsMissing, Reason: "segments are missing or too short"}
	case lost != "" && !f.HasRecords:
		return Verdict{Missing: cluster.AllMissing, Reason: lost}
	case lost != "":
		return doubt(lost)
	case f.Files == Vanished, f.Files == Unrecorded, f.Files == NoTrace && f.Dirs == DirsMissing:
		return doubt("it has no directory, and may have had records")
	case f.Short:
		return doubt("it lacks records that it had before")
	case f.Noted >= cluster.EndMissing:
		return doubt("it has not caught up since an earlier doubt")
	case f.Dir.OlderCopy:
		return doubt("its log dir is an older copy")
	case f.Dir.Stop == PowerCut:
		return doubt("the machine stopped before everything was on disk, or the log dir is a copy")
	case f.Dir.Stop != Unknown && f.Dir.Ends == EndsLost:
		return doubt("the former ends of the logs are unknown, so an earlier state of the volume would go unnoticed")
	case f.Dir.Stop == Killed && f.Dir.Ends == EndsNotKept, f.Dir.Stop == Unknown && f.Files == Present:
		return Verdict{cluster.EndUnproven, "it was not closed cleanly", f.Reached}
	}
	return Verdict{CompleteTo: f.Reached}
}

// whyLost returns the evidence that the replica has lost all of its files, or "".
func (f Facts) whyLost() string {
	switch {
	case f.Files == Present:
	case f.Noted == cluster.AllMissing:
		return "its files were lost before"
	case f.Files == Removed:
		return "its files were removed"
	case f.Files == Vanished && f.Dir.Stop != PowerCut: // which may remove a new directory, like any recent write
		return "its directory is missing"
	case f.Files == NoTrace && f.Dirs != AllDirsHere && !f.PartialRegister:
		return "it was in a log dir that is missing"
	}
	return ""
}

// Lasting returns the part of the verdict that has to be stored, because the next start will not find its evidence:
// NothingMissing, EndMissing or AllMissing. It becomes Facts.Noted then.
func Lasting(f Facts) cluster.MissingRecords {
	f.Short, f.Hole, f.HasRecords = f.Short || f.Hole, false, false
	if m := Judge(f).Missing; m != cluster.EndUnproven {
		return m
	}
	return cluster.NothingMissing
}

// Worst returns the dir that casts most doubt on a replica that may have been in any of them.
func Worst(dirs ...Dir) (worst Dir) {
	missing := func(d Dir) cluster.MissingRecords { return Judge(Facts{Dir: d, Files: NoTrace}).Missing }
	for _, d := range dirs {
		if missing(d) > missing(worst) {
			worst = d
		}
	}
	return worst
}
