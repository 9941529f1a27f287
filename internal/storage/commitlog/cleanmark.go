package commitlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"klamm/internal/base/vfs"
)

// cleanMark is the content of cleanShutdownFile. Kafka reads the first two fields (Kafka: CleanShutdownFileHandler).
type cleanMark struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
	// Ends is a table of ends in little-endian order. Older files that are copied over the log dir leave the mark in
	// place, so the mark alone does not prove that the logs are complete.
	Ends []byte `json:"klammEnds"`
}

// takeCleanMark reports whether the last shutdown was clean. It removes the mark, so that a crash while loading does
// not count as clean.
func (d *logDir) takeCleanMark() (bool, error) {
	data, err := vfs.ReadFile(d.fs, cleanShutdownFile)
	if isNotExist(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	// Older versions of Kafka write an empty file. A power cut may leave an incomplete one, after the logs were synced.
	var mark cleanMark
	if json.Unmarshal(data, &mark) == nil && len(mark.Ends)%8 == 0 {
		for word := range slices.Chunk(mark.Ends, 8) {
			d.endsAtStop = append(d.endsAtStop, int64(binary.LittleEndian.Uint64(word)))
		}
	}
	if err := d.fs.Remove(cleanShutdownFile); err != nil {
		return false, err
	}
	return true, d.fs.SyncDir(".")
}

// writeCleanMark durably writes the mark. The logs must be durable before.
func (d *logDir) writeCleanMark(logs []*Log) error {
	mark := cleanMark{BrokerEpoch: -1}
	for _, word := range d.tableOfEnds(logs) {
		mark.Ends = binary.LittleEndian.AppendUint64(mark.Ends, uint64(word))
	}
	data, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	return errors.Join(vfs.WriteFileSync(d.fs, cleanShutdownFile, data), d.fs.SyncDir("."))
}
