// Package rollback finds out at a start whether the log dirs or the metadata store have gone back to an earlier
// state, as after the restore of a snapshot. Each side keeps a note about the other, a witness:
//
//   - LogDirWitness keeps the names of the log dirs in the store, and so notices a lost or older disk.
//   - StoreWitness keeps the position of the store in the log dirs, and so notices an older store.
//   - RetentionWitness keeps the retention of topics in the log dirs, so that an older store deletes no records.
//
// Dispensable uses the last of these notes when a disk is too full for a start.
package rollback
