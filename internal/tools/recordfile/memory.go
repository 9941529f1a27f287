package recordfile

import "runtime/debug"

// Decoding a line, building its batch, compressing and sending it each make copies. At its usual pace, the collector
// lets them pile up to ten times the line.
const (
	longLine  = 8 << 20
	heapLimit = 4 * MaxLine
)

// FreeCopies collects the garbage between two steps with a record of a size, if that is large. Without it, the next
// step would allocate while the collector still runs.
func FreeCopies(size int) {
	if size > longLine {
		debug.FreeOSMemory()
	}
}

// limitHeap makes the collector run within the steps, too, from the first long line until Close.
func (r *Reader) limitHeap(size int) {
	if size > longLine && r.formerLimit == 0 {
		r.formerLimit = debug.SetMemoryLimit(-1)
		debug.SetMemoryLimit(min(r.formerLimit, heapLimit))
	}
}

func (r *Reader) restoreHeapLimit() {
	if r.formerLimit > 0 {
		debug.SetMemoryLimit(r.formerLimit)
	}
}
