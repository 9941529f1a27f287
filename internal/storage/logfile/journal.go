package logfile

import (
	"strconv"
	"strings"
)

// journalPrefix begins the names of the files of a log dir's journal. Package journal has their format.
const journalPrefix = ".klamm_journal."

// JournalSpare is a file that the journal will use again. A start ignores its contents.
const JournalSpare = journalPrefix + "0"

// JournalName returns the name of a generation of the journal. The first one is 1.
func JournalName(generation uint32) string {
	return journalPrefix + strconv.FormatUint(uint64(generation), 10)
}

// ParseJournalName is the reverse of JournalName. It returns 0 for JournalSpare.
func ParseJournalName(name string) (generation uint32, ok bool) {
	number, ok := strings.CutPrefix(name, journalPrefix)
	n, err := strconv.ParseUint(number, 10, 32)
	return uint32(n), ok && err == nil
}
