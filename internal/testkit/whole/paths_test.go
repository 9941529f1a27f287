package whole

import (
	"bytes"
	"fmt"
)

// rarePath is a situation that few runs reach. A check finds nothing there if no run does, so the runner counts them.
type rarePath string

// The test sees these itself.
const (
	mergeAppends         rarePath = "a merge appends records"
	mergeIsResumed       rarePath = "a merge loses its controller after an append"
	createdTopicIsMerged rarePath = "a merge appends records of a topic that was created on purpose"
	retryAfterCut        rarePath = "a record is acknowledged although a replica has truncated its topic meanwhile"
	offsetsAreAborted    rarePath = "a transaction with offsets is aborted"
	runningGroupIsReset  rarePath = "an operator resets a running group"
	secondFault          rarePath = "a fault hits the recovery from another one"
	leaderAckIsLost      rarePath = "a record with acks=1 is lost"
	staleProducerSends   rarePath = "a producer writes with the metadata of a replaced topic"
	positionIsKept       rarePath = "a new member keeps a position"
	commitAfterRemoval   rarePath = "a removed member commits without a generation"
	assignmentIsUnused   rarePath = "a member discards an assignment"
	snapshotAdopts       rarePath = "a cluster adopts its bucket after a return to a snapshot"
	fillFallsBack        rarePath = "a fill meets a point that cannot be read"
	fillMeetsHole        rarePath = "a fill meets a missing segment"
	schemaIsLost         rarePath = "the id of a lost schema is looked up"
	subjectReturns       rarePath = "a deleted subject returns"
	roundIsTorn          rarePath = "a power cut tears a round of the journal"
	replayIsInterrupted  rarePath = "a fault hits the replay of a journal"
	journalWraps         rarePath = "the journal overwrites one of its files"
)

var observedPaths = []rarePath{mergeAppends, mergeIsResumed, createdTopicIsMerged, retryAfterCut, offsetsAreAborted,
	runningGroupIsReset, secondFault, leaderAckIsLost, snapshotAdopts, fillFallsBack, fillMeetsHole,
	staleProducerSends, positionIsKept, commitAfterRemoval, assignmentIsUnused, schemaIsLost, subjectReturns,
	roundIsTorn, replayIsInterrupted, journalWraps}

// loggedPaths are those that a broker reports, each with the beginning of its log message.
var loggedPaths = []struct {
	path    rarePath
	message string
}{
	{"a merge aborts a transaction that no coordinator has", "aborted a transaction in the newer topic"},
	{memberLeavesEarly, "a member has left its group before it followed a reset"},
	{"a follower truncates below its high watermark", "truncating a log below its high watermark"},
	{"a follower continues at its leader's start or end", "continuing at another offset"},
	{"a follower copies a compacted log again", "copying a compacted log again"},
	{"a replica refuses to lead", "refused to lead partitions"},
	{"a committed offset is lowered to a lost end", "lowered a committed offset"},
	{"a leader ends a transaction that a loss has left open", "ended a transaction that was left open"},
	{"a log has lost its end at a start", "a log lacks records that it had"},
	{"a start writes again what a disk has lost", "the disk had lost writes to a partition"},
	{journalIsReplayed, "wrote records from the journal"},
	{journalIsDamaged, "a log dir's journal is damaged"},
	{logEndsEarly, "a log ends before its last checkpoint"},
	{"a returning broker removes a deleted topic", "removed replicas of a topic that was deleted while"},
	{"the trash gives way to a full disk", "purged a deleted topic to free disk space"},
	{"an undo entry gives way in part", "an undo will not bring back the oldest records"},
	{"a hung disk gives up its leaderships", "gave up the leaderships that other brokers can take"},
}

const (
	memberLeavesEarly rarePath = "a member leaves before it has followed a reset"
	journalIsReplayed rarePath = "a start writes records from the journal into a segment"
	journalIsDamaged  rarePath = "a start finds a damaged round in the journal"
	logEndsEarly      rarePath = "a log ends before its checkpoint or its last entry in the journal"
)

func (j *journal) reach(p rarePath) {
	j.detail("rare path: %s", p)
	j.lock.Lock()
	defer j.lock.Unlock()
	j.reached[p]++
}

func (j *journal) timesReached(p rarePath) int {
	j.lock.Lock()
	defer j.lock.Unlock()
	return j.reached[p]
}

// wantReached keeps a script from passing without the situation that it is about.
func (w *world) wantReached(paths ...rarePath) {
	for _, p := range paths {
		if w.timesReached(p) == 0 {
			w.fail(missedPath, "%s", p)
		}
	}
}

// reachLogged counts the path that a line of a broker reports, if any.
func (j *journal) reachLogged(line []byte) {
	for _, logged := range loggedPaths {
		if hasMessage(line, logged.message) {
			j.reach(logged.path)
		}
	}
}

func hasMessage(line []byte, beginning string) bool {
	_, message, _ := bytes.Cut(line, []byte(` msg="`))
	return bytes.HasPrefix(message, []byte(beginning))
}

// printPaths prints a line for the runner about each path, also about those that were not reached. It needs lock.
func (j *journal) printPaths() {
	printCount := func(p rarePath) { fmt.Printf("whole: reached=%d %s\n", j.reached[p], p) }
	for _, p := range observedPaths {
		printCount(p)
	}
	for _, logged := range loggedPaths {
		printCount(logged.path)
	}
}
