package record

// This file serves batches that a log has accepted, and that move to another one without being decompressed.

// CanMove reports whether another log can take a batch with only a new header. That needs offsets without gaps, and
// timestamps that do not depend on the header.
func (h *BatchHeader) CanMove() bool {
	return h.NumRecords > 0 && int64(h.NumRecords) == int64(h.LastOffsetDelta)+1 && !h.IsControl() &&
		!h.Attributes.HasDeleteHorizon() && h.TimestampType() == CreateTime
}

// AppendMoved appends a batch to dst as that of another idempotent producer, outside of any transaction.
func AppendMoved(dst []byte, b Batch, producerID int64, epoch int16, baseSequence int32) []byte {
	h := b.BatchHeader
	h.ProducerID, h.ProducerEpoch, h.BaseSequence = producerID, epoch, baseSequence
	h.Attributes &^= flagTransactional
	dst = append(dst, b.Raw...)
	putHeader(dst[len(dst)-len(b.Raw):], &h)
	return dst
}

// ValidateAccepted is ValidateProduce for one or more batches whose records have passed that before. It only checks
// their headers and checksums. The result has no Header.
func ValidateAccepted(b []byte, timestamps TimestampType, nowMs int64) (ProduceInfo, error) {
	info := ProduceInfo{Bytes: len(b), MaxTimestamp: NoTimestamp}
	for {
		batch, rest, err := NextBatch(b)
		if err == nil {
			err = batch.Validate()
		}
		if err != nil {
			return ProduceInfo{}, err
		}
		if !batch.CanMove() {
			return ProduceInfo{}, corrupt("Batch of offsets [%d, %d] cannot be appended unchanged", batch.BaseOffset, batch.LastOffset())
		}
		if timestamps == LogAppendTime {
			SetAppendTime(batch.Raw, nowMs)
			batch.MaxTimestamp = nowMs
		}
		info.Records, info.MaxTimestamp = info.Records+batch.NumRecords, max(info.MaxTimestamp, batch.MaxTimestamp)
		if b = rest; len(b) == 0 {
			return info, nil
		}
	}
}
