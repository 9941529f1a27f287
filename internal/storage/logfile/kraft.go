package logfile

import "strings"

// The files of `klamm migrate to-kraft` and `from-kraft`.
const (
	// Takeover has the state from Kafka's disks, as a backup, until a start has written it to the store.
	Takeover = ".klamm_takeover"
	// ToKRaft and FromKRaft list the changes of the last such migration.
	ToKRaft   = ".klamm_to_kraft"
	FromKRaft = ".klamm_from_kraft"
)

// The versions of Meta.
const (
	MetaOfZooKeeper = 0
	MetaOfKRaft     = 1
	// MetaInMigration keeps both programs away from a log dir that belongs to neither.
	MetaInMigration = 99
)

const asidePrefix = "__cluster_metadata-0."

// AsideDirName returns the name of a directory for what a migration takes out of a log dir. Kafka does not start with a
// directory that is not named like a partition, but skips those of its metadata log. label must have no dot.
func AsideDirName(label string) string { return asidePrefix + label + StrayDirSuffix }

// IsAsideDir reports whether a name is one from AsideDirName.
func IsAsideDir(name string) bool {
	return strings.HasPrefix(name, asidePrefix) && strings.HasSuffix(name, StrayDirSuffix)
}

// NoKRaft is a file in the place of KRaft's metadata log, and NoKRaftText is its content. Kafka 4 accepts klamm's
// meta.properties. Without the file it would begin a new cluster on the disks, and take all logs for strays.
const (
	NoKRaft     = "__cluster_metadata-0"
	NoKRaftText = "This file keeps Kafka from starting here, because the directory belongs to klamm. To return: klamm migrate to-kraft\n"
)
