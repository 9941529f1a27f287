package cluster

// OffsetRange is a range of offsets, without To.
type OffsetRange struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// IsEmpty reports whether the range has no offset.
func (r OffsetRange) IsEmpty() bool { return r.From >= r.To }
