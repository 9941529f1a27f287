package segment

// Backward reads the headers of a segment in parts, from its end to its start. It is for the writer.
type Backward struct {
	seg   *Segment
	view  indexView
	entry int   // of the offset index, at which the last step began
	upTo  int64 // the batches from this position on were read
}

// Backward begins to read at the segment's end. The caller must close the result.
func (s *Segment) Backward() Backward {
	return Backward{seg: s, upTo: s.size.Load(), view: s.offsets.ownView(), entry: s.offsets.count()}
}

// Done reports whether all batches were read.
func (b *Backward) Done() bool { return b.upTo <= 0 }

// Step goes back by some entries of the offset index, and calls fn for the batches that it has passed, the oldest
// first. If it arrives at a wrong entry, it leaves them to the next step.
func (b *Backward) Step(entries int, fn func(BatchAt)) error {
	from := int64(0)
	if b.entry = max(b.entry-entries, 0); b.entry > 0 {
		e, err := b.view.entry(b.entry)
		if err != nil {
			return err
		}
		if right, err := b.seg.confirms(e); err != nil || !right {
			return err
		}
		from = int64(e.val)
	}
	upTo := b.upTo
	b.upTo = from
	return b.seg.Headers(from, upTo, func(at BatchAt) bool { fn(at); return true })
}

// Close closes the index file.
func (b *Backward) Close() { b.view.close() }
