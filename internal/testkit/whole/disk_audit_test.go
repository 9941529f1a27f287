package whole

import (
	"bytes"
	"encoding/json"
	"path"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
)

// mayLoseWrites tells the model that disks are about to lose power or to be replaced. That can take the audit log's
// entries in a spool file. Those in the audit topic can only be lost without syncs.
func (w *world) mayLoseWrites(all disks) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range all {
		spool, _ := vfs.ReadFile(d.files, logfile.Audit) // at most one has it
		entries := slices.Collect(bytes.Lines(spool))
		if !w.plan.syncsEachBatch() {
			entries = append(entries, d.auditRecords()...)
		}
		for _, entry := range entries {
			var c klammapi.Change
			if json.Unmarshal(entry, &c) == nil {
				w.formerAudit = append(w.formerAudit, c)
			}
		}
	}
}

// auditRecords returns the values in the disk's replica of the audit topic, if it has one.
func (d *disk) auditRecords() (values [][]byte) {
	const dir = cluster.AuditTopic + "-0"
	files, _ := d.files.ReadDir(dir)
	for _, file := range files {
		if path.Ext(file.Name()) != logfile.LogSuffix {
			continue
		}
		batches, _ := vfs.ReadFile(d.files, path.Join(dir, file.Name())) // a broker may have just removed it
		_ = archive.EachBatch(batches, func(b record.Batch) error {      // the last batch may be incomplete
			return b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
				values = append(values, slices.Clone(r.Value))
				return nil
			})
		})
	}
	return values
}
