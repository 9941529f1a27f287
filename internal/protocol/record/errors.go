package record

import (
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
)

// ErrShort reports that the bytes end inside a batch. That is no corruption, because fetched buffers usually do.
var ErrShort = errors.New("bytes end inside a record batch")

// legacyMinLength is the smallest length field of the formats 0 and 1. Kafka reports a smaller one as corrupt before it
// checks the magic.
const legacyMinLength = 14

// BatchError reports why bytes are not a valid batch.
type BatchError struct {
	Code    cluster.ErrorCode
	Message string
}

// Error returns the message.
func (e *BatchError) Error() string { return e.Message }

// ValidationError reports why a produce request was refused.
type ValidationError struct {
	Code    cluster.ErrorCode
	Message string
	Records []RecordError // the invalid records, if the error concerns single ones (produce v8+)
}

// RecordError identifies an invalid record of a batch by its index.
type RecordError struct {
	BatchIndex int32
	Message    string
}

// Error returns the message.
func (e *ValidationError) Error() string { return e.Message }

// Code returns the protocol code of an error of this package.
func Code(err error) cluster.ErrorCode {
	if err == nil {
		return cluster.None
	}
	var be *BatchError
	var ve *ValidationError
	switch {
	case errors.As(err, &be):
		return be.Code
	case errors.As(err, &ve):
		return ve.Code
	case errors.Is(err, ErrShort):
		return cluster.CorruptMessage
	}
	return cluster.UnknownServerError
}

// errBatchTooLarge has the code MESSAGE_TOO_LARGE, which makes producers split the batch. After CORRUPT_MESSAGE they
// would repeat it unchanged.
var errBatchTooLarge = &BatchError{cluster.MessageTooLarge, "The records take more memory than the broker gives one batch when they are decompressed"}

func corrupt(format string, args ...any) *BatchError {
	return &BatchError{cluster.CorruptMessage, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *BatchError {
	return &BatchError{cluster.InvalidRecord, fmt.Sprintf(format, args...)}
}

// checkFrame checks the length and the magic, which show whether the bytes can be a batch (Kafka:
// ByteBufferLogInputStream).
func checkFrame(length int32, magic int8) error {
	switch {
	case length < legacyMinLength:
		return corrupt("Record size %d is less than the minimum record overhead (%d)", length, legacyMinLength)
	case magic < 0 || magic > currentMagic:
		return corrupt("Invalid magic found in record: %d", magic)
	case magic < currentMagic:
		return &BatchError{cluster.UnsupportedForMessageFormat, fmt.Sprintf("message format %d is not supported, only %d is", magic, currentMagic)}
	case length < HeaderSize-LogOverhead:
		return corrupt("Record batch is corrupted (the size %d is smaller than the minimum allowed overhead %d)", int64(length)+LogOverhead, HeaderSize)
	}
	return nil
}
