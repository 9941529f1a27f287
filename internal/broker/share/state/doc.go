// Package state is the pure core of the share coordinator. For each share group and partition it keeps the start offset
// and the fate of the records after it, in __share_group_state (Kafka: ShareCoordinatorShard).
//
// A Core holds one partition of that topic. A request changes the state at once, by the code that loads the log, and
// leaves records. The caller appends them, and passes the result on when they and all earlier ones are replicated.
package state
