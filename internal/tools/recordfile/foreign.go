package recordfile

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"klamm/internal/base/textfile"
	"klamm/internal/protocol/record"
)

const convertIt = "; convert it with jq as in docs/reference/export.md#files-of-other-tools"

// checkStart returns an error if the first bytes of a file are those of a log segment.
func checkStart(name string, start []byte) error {
	const lengthAt, magicAt = 8, 16
	if len(start) >= record.HeaderSize && start[0] == 0 && start[magicAt] == 2 &&
		binary.BigEndian.Uint32(start[lengthAt:]) >= record.HeaderSize-record.LogOverhead {
		return textfile.Errorf(name, 0, "it is a log segment; read it with klamm log dump, or use klamm topic export")
	}
	return nil
}

// checkForeign says what a refused line is, if it is from another tool. The line is not empty.
func checkForeign(text []byte) error {
	switch {
	case text[0] == '[':
		return errors.New("it is a JSON array, but each line must be one whole record" + convertIt)
	case string(text) == "{":
		return errors.New("it is indented JSON, as from rpk, but each line must be one whole record" + convertIt)
	case bytes.IndexByte(text, 0) >= 0, text[0] != '{' && !utf8.Valid(text):
		return errors.New("it is not JSON Lines in UTF-8; unpack a compressed file first, and save text as UTF-8")
	case text[0] != '{':
		return errors.New("it is plain text or CSV, not JSON Lines; klamm produce writes each line as a record")
	}
	var has struct{ Topic, Time, TSType, Timestamp, Partition, Value rawJSON }
	switch {
	case json.Unmarshal(text, &has) != nil:
	case has.Topic != nil && has.TSType != nil:
		return errors.New("it is from kcat -J" + convertIt)
	case has.Topic != nil && has.Time != nil:
		return errors.New("it is from klamm consume, whose JSON does not keep the bytes; use klamm topic export")
	case has.Topic != nil && has.Timestamp != nil:
		return errors.New(`it has a "topic", like the records of rpk topic consume` + convertIt)
	case has.Partition == nil && has.Value == nil:
		return errors.New(`it is JSON without "partition" and "value"; klamm produce writes each line as a record`)
	}
	return nil
}
