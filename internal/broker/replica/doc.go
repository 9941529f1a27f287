// Package replica manages the partitions that this broker hosts: leaders and followers, their ISR and high watermark,
// the requests that wait for them, and the fetchers that copy records from other brokers. It applies the controller's
// LeaderAndIsr, StopReplica and UpdateMetadata requests (Kafka: ReplicaManager, Partition).
//
// The files, by subject:
//
//   - The Manager: manager.go, tasks.go, subscribers.go, versions.go, stats.go, and recovery.go with all that it asks
//     of recovery.
//   - The controller's requests: control.go, leader_and_isr.go, stop_replica.go, update_metadata.go, unannounced.go,
//     leftovers.go.
//   - One partition: partition.go, leadership.go, leaderless.go, doubt.go.
//   - Its ISR: isr.go, eligible.go, follower_state.go, and alter_partition.go or isr_writer.go for changes.
//   - Writes: append.go, batch_order.go, commit.go, transactions.go, delete_records.go, sync.go.
//   - Reads: fetch.go, fetch_session*.go, deliver.go, closest.go, list_offsets.go, epochs.go, changes.go,
//     idle_follower.go, and purgatory.go for requests that wait.
//   - Following a leader: fetcher*.go, follower_session.go, truncation.go, compacted_copy.go.
//   - Disks: log_dirs.go, log_dir_moves.go, room.go, withdrawal.go.
//   - Lost, purged and restored records: missing_records.go, lost_ends.go, cuts.go, stored_starts.go, merge_gate.go.
//
// Locks, in the order in which they may be taken:
//
//	Manager.control        one controller request at a time
//	Partition.mu           leadership; held for reading while a leader or follower appends
//	Partition.following    a follower's log, while a fetcher appends to it or truncates it
//	Partition.followers    the leader's state of its followers
//	logDirMoves.mu         moves of replicas between log dirs; not held during IO
//	fetcherManager.mu      the list of fetchers; then fetcher.mu, the partitions of one; not held during IO
//	Manager.hosted         the map of partitions, never held while another lock is taken
//	waiter.mu              one waiting request's check, which may read partitions (so it comes before Partition.mu
//	                       and is never taken while one of the locks above is held)
//	purgatory shards, timer queue, alterPartitions.mu, topicTable, unannounced: leaves
//
// Callbacks named done run without any of these locks, on the goroutine that completed the request.
package replica
