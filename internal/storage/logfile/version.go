package logfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Version is the latest version of each of klamm's own formats.
const Version = 1

// Versioned lists the files at the top of a log dir that have one of klamm's own formats.
func Versioned() []string {
	return []string{Replicas, Leaderships, Store, Retention, Session, Engine, Audit, CleanShutdown}
}

// VersionError reports a file that a later release of klamm has written.
type VersionError struct {
	File    string
	Version int
}

// Error names the file and the next step.
func (e *VersionError) Error() string {
	return fmt.Sprintf("%s has version %d of its format, and this release of klamm reads up to version %d. The file is unchanged: use the later release that wrote it",
		e.File, e.Version, Version)
}

// CheckVersion returns a *VersionError if a file in one of klamm's own formats has a later version. Without this check
// it would count as damaged, and be replaced. path is only for the error.
//
// A file without a version has version 1. A later one shows in the first line:
//
//	version 2 ...                  text; "begin" may replace "version", and a checksum may come before
//	{"version":2, ...}             JSON; the mark of a clean shutdown has "klammVersion", because "version" is Kafka's
func CheckVersion(path string, data []byte) error {
	if v := versionOf(data, strings.HasSuffix(path, CleanShutdown)); v > Version {
		return &VersionError{File: path, Version: v}
	}
	return nil
}

func versionOf(data []byte, sharedWithKafka bool) int {
	if bytes.HasPrefix(data, []byte("{")) {
		var j struct {
			Version int `json:"version"`
			Klamm   int `json:"klammVersion"`
		}
		_ = json.NewDecoder(bytes.NewReader(data)).Decode(&j) // the file's reader deals with damage
		if sharedWithKafka {
			return j.Klamm
		}
		return cmp.Or(j.Klamm, j.Version)
	}
	first, _, _ := bytes.Cut(data, []byte("\n"))
	line := string(first)
	if text, ok := checkedLine(line); ok {
		line = text
	}
	word, rest, _ := strings.Cut(line, " ")
	number, _, _ := strings.Cut(rest, " ")
	if v, err := strconv.Atoi(number); err == nil && (word == "version" || word == "begin") {
		return v
	}
	return 1
}
