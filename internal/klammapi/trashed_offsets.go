package klammapi

import "time"

// TrashedOffsets says where groups stand in a deleted topic.
type TrashedOffsets struct {
	DeletedAt time.Time `json:"deletedAt"`
	// Records has the number of offsets in the partitions that have any.
	Records map[int32]int64         `json:"records"`
	Groups  map[string]TrashedGroup `json:"groups"`
}

// TrashedGroup has the partitions in which a group gets an offset back.
type TrashedGroup struct {
	AtStart []int32 `json:"atStart,omitempty"` // it had committed none, and gets the log start offset
	Behind  []int32 `json:"behind,omitempty"`
	AtEnd   []int32 `json:"atEnd,omitempty"`
	// Read and FromStart are only set for a topic that a merge has appended: the group's offsets, and the partitions
	// that it is known to have read from offset 0.
	Read      map[int32]int64 `json:"read,omitempty"`
	FromStart []int32         `json:"fromStart,omitempty"`
}
