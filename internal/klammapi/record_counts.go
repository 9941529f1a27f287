package klammapi

// RecordCountsPath takes at most PositionsMax of OffsetRange. The response has a RecordCount for each, or null if the
// broker does not lead the partition.
const RecordCountsPath = "/record-counts"

// OffsetRange has the offsets of a partition from From up to, but not including, To.
type OffsetRange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

// Len returns the number of offsets.
func (r OffsetRange) Len() Count { return Count(max(r.To-r.From, 0)) }

// RecordCount is a number of records without transaction markers. It is an upper limit unless Exact is set.
type RecordCount struct {
	Records Count `json:"records"`
	Exact   bool  `json:"exact"`
}

// String returns a text such as "up to 12 records".
func (c RecordCount) String() string {
	if c.Exact {
		return Plural(int(c.Records), "record")
	}
	return "up to " + Plural(int(c.Records), "record")
}

// RecordCounts has the responses of leaders.
type RecordCounts map[OffsetRange]RecordCount

// Add adds a broker's response.
func (c RecordCounts) Add(asked []OffsetRange, response []*RecordCount) {
	for i, n := range response {
		if n != nil && len(response) == len(asked) {
			c[asked[i]] = *n
		}
	}
}

// Sum returns the records in ranges. Without a response, each offset may be a record.
func (c RecordCounts) Sum(ranges ...OffsetRange) RecordCount {
	sum := RecordCount{Exact: true}
	for _, r := range ranges {
		n, known := c[r]
		if !known {
			n = RecordCount{Records: r.Len(), Exact: r.Len() == 0}
		}
		sum = RecordCount{Records: sum.Records + n.Records, Exact: sum.Exact && n.Exact}
	}
	return sum
}
