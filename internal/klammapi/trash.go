package klammapi

import "time"

// DeletedTopic is a topic that can be restored.
type DeletedTopic struct {
	Topic      string    `json:"topic" col:"TOPIC,name"`
	Partitions int       `json:"partitions" col:"PARTITIONS,drop=2"`
	DeletedAt  time.Time `json:"deletedAt" col:"DELETED"`
	DeletedBy  string    `json:"deletedBy,omitempty" col:"BY,drop=1"`
	Until      time.Time `json:"until" col:"KEPT UNTIL"`
	Bytes      Bytes     `json:"bytes" col:"SIZE"` // on all disks together
	// NameTaken: another topic has the name now.
	NameTaken bool `json:"nameTaken" col:"NAME TAKEN,drop=3"`
	// On is Bytes by broker.
	On map[int32]Bytes `json:"on,omitempty"`
	// Absent has the brokers with copies that are down and not forgotten, each with the partitions that may lack records
	// without it.
	Absent  map[int32][]int32 `json:"absent,omitempty"`
	TopicID string            `json:"topicId" col:"ID"`
	// AutoCreated is set if nobody had created this topic on purpose.
	AutoCreated bool `json:"autoCreated,omitempty"`
	// StandInID is set if clients have auto-created the topic that has the name now. A restore keeps its records.
	StandInID string `json:"standInId,omitempty"`
	// Displaced is set if nobody has deleted this topic, but a restore has taken its name. No full disk purges it.
	Displaced bool `json:"displaced,omitempty"`
	// OldestAt is the time of its oldest records, if the brokers know it.
	OldestAt time.Time `json:"oldestAt,omitzero"`
	// Merged is set if a restore has appended the records of this topic to the restored one.
	Merged *Merged `json:"merged,omitempty"`
}

// TrashRules are the brokers' settings about deletions.
type TrashRules struct {
	Known     bool          // the controller has reported them
	Failure   error         // why it has not
	Retention time.Duration // how long a deleted topic can be restored
	Percent   float64       // the used share of a disk from which deleted topics are removed; 0 if unknown
	Locked    bool          // no user can remove a deleted topic early
	Protected []string      // names and patterns of topics that cannot be deleted
}
