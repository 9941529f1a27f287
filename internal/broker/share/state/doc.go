// Package state is the pure core of the share coordinator. For each share group and partition it keeps the start offset
// and the fate of the records after it, in __share_group_state (Kafka: ShareCoordinatorShard).
package state
