package logfile

import (
	"fmt"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// A partition's directory may have directories that describe records outside of the log. Each is named after a prefix
// and the time, and has the file About. Kafka ignores them.
const (
	// CutPrefix is for records that recovery cut off the log. The directory has them as segment files.
	CutPrefix = "cut-"
	// LostPrefix is for segments that a leader has given up.
	LostPrefix = "lost-"
	// About has lines "key: value" for people and reports. No decision depends on it.
	About = "about.txt"
)

// NoteDirName returns the name of such a directory.
func NoteDirName(prefix string, at time.Time) string {
	return prefix + at.UTC().Format("20060102T150405.000000000Z")
}

// NoteTime returns the time in the name of such a directory.
func NoteTime(name string) (at time.Time, ok bool) {
	_, since, _ := strings.Cut(name, "-")
	at, err := time.Parse("20060102T150405.999999999Z", since)
	return at, err == nil
}

// AboutCut returns the text of About for records that were cut off from an offset on.
func AboutCut(why string, offset int64, records int, size int64) string {
	return fmt.Sprintf("why: %s\noffset: %d\nrecords: %d\nbytes: %d\n", why, offset, records, size)
}

// Acknowledged says how far producers had a response for records that were cut off. It is zero if that is unknown.
type Acknowledged struct {
	End   int64
	Epoch cluster.LeaderEpoch // of the last one
	// From is set if a whole log was cut off for a new copy. The leader only lacks its records from this offset on.
	From int64
}

// About returns the lines that follow those of AboutCut.
func (a Acknowledged) About() string {
	if a.End == 0 {
		return ""
	}
	text := fmt.Sprintf("acknowledged below: %d\nleader epoch: %d\n", a.End, a.Epoch)
	if a.From > 0 {
		text += fmt.Sprintf("diverges at: %d\n", a.From)
	}
	return text
}

// AboutLost returns the text of About for lost segments between two offsets.
func AboutLost(segments int, offset, nextIntact int64) string {
	return fmt.Sprintf("segments: %d\noffset: %d\nnext intact offset: %d\n", segments, offset, nextIntact)
}

// AboutAborted returns a line that follows AboutLost for each transaction that may have ended in the lost segments.
func AboutAborted(producerID, firstOffset int64) string {
	return fmt.Sprintf("aborted: producer %d from offset %d\n", producerID, firstOffset)
}

// ParseAbout returns the numbers in About. Missing or damaged ones are 0.
func ParseAbout(data []byte) (offset int64, records int, size int64, a Acknowledged) {
	targets := map[string]any{"offset": &offset, "records": &records, "bytes": &size,
		"acknowledged below": &a.End, "leader epoch": &a.Epoch, "diverges at": &a.From}
	for line := range strings.Lines(string(data)) {
		if key, value, _ := strings.Cut(strings.TrimSpace(line), ": "); targets[key] != nil {
			_, _ = fmt.Sscan(value, targets[key]) // only for display
		}
	}
	return offset, records, size, a
}
