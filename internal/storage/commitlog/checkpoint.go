package commitlog

import (
	"fmt"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// readOffsets reads a checkpoint of a log dir. A missing or empty file has no entries, and found is false.
func readOffsets(fsys vfs.FS, name string) (offsets map[cluster.TopicPartition]int64, found bool, err error) {
	data, err := vfs.ReadFile(fsys, name)
	if isNotExist(err) || err == nil && len(data) == 0 {
		return map[cluster.TopicPartition]int64{}, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if offsets, err = logfile.DecodeOffsets(data); err != nil {
		return nil, false, fmt.Errorf("checkpoint %s/%s: %w", fsys.Path(), name, err)
	}
	return offsets, true, nil
}
