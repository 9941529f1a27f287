package coord

// BucketCheck is what the last collection has found in the bucket. The next controller continues from it.
type BucketCheck struct {
	AtMs int64 `json:"at,omitempty"`
	// Checker identifies the controller that has written this, so that it knows whether its memory is current.
	Checker int64 `json:"checker,omitempty"`
	// Sampled is the last object that was read back in turn.
	Sampled string       `json:"sampled,omitempty"`
	Damage  BucketDamage `json:"damage,omitzero"`
	Refused BucketLocks  `json:"refused,omitzero"`
	Size    BucketSize   `json:"size,omitzero"`
}

// BucketDamage describes the objects that restore points need, and that cannot be read.
type BucketDamage struct {
	Objects  int    `json:"objects"`
	InNewest int    `json:"in_newest,omitempty"` // those that the newest point needs
	Example  string `json:"example"`
	// Unsound has those whose content has changed, the one that was read last at the end.
	Unsound []string `json:"unsound,omitempty"`
	Unnamed int      `json:"unnamed,omitempty"` // further ones, for which Unsound has no room
	// Full is set while the extent of the damage is unknown. Objects and InNewest are then at least 1.
	Full *FullCheck `json:"full,omitempty"`
}

// FullCheck is the progress of a check that reads all objects, from the highest number down.
type FullCheck struct {
	Through int64 `json:"through"` // the highest number of an object that it has yet to read
	Unread  int   `json:"unread"`
}

// BucketLocks describes the expired objects that the bucket has refused to delete.
type BucketLocks struct {
	Example string `json:"example"`
	SinceMs int64  `json:"since"` // no deletion has succeeded after this time
}

// BucketSize is the size of all objects of the backup.
type BucketSize struct {
	AtMs  int64 `json:"at"`
	Bytes int64 `json:"bytes"`
	// Settled is the size of the objects up to a number. Only a collection changes it, so they need no new list.
	Settled   int64 `json:"settled"`
	SettledTo int64 `json:"settled_to"`
}
