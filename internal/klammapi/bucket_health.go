package klammapi

import "time"

// BucketHealth is the result of the cluster's checks of its backup.
type BucketHealth struct {
	// Stored is the size of all objects at the time Measured, without the old versions that a bucket may keep.
	Stored   Bytes     `json:"storedBytes"`
	Measured time.Time `json:"measured,omitzero"`
	Checked  time.Time `json:"checked,omitzero"`
	// Damaged is the number of objects that restore points need, and that cannot be read. Damage describes one.
	Damaged         int    `json:"damaged"`
	DamagedInNewest int    `json:"damagedInNewest"`
	Damage          string `json:"damage,omitempty"`
	Refusal         string `json:"refusal,omitempty"` // of the deletion of an expired object
	// CheckingAll is set while a check that has found damage reads all objects, of which Unread are left. Meanwhile the
	// newest point counts as damaged, so Damaged and DamagedInNewest are at least 1.
	CheckingAll bool `json:"checkingAll,omitempty"`
	Unread      int  `json:"unread,omitempty"`

	// Only the controller's broker knows these.
	CheckError string `json:"checkError,omitempty"`
	KeyID      string `json:"keyId,omitempty"` // of new objects
	KeyError   string `json:"keyError,omitempty"`
	LogDir     string `json:"logDir,omitempty"` // one on the same disk as the backup
}

// IsInDoubt reports whether a restore may fail.
func (h BucketHealth) IsInDoubt() bool {
	return h.Damaged > 0 || h.CheckError != "" || h.KeyError != ""
}
