package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// StorageError reports that a log dir has failed, or that a replica may be in a failed dir. Its protocol code is
// KAFKA_STORAGE_ERROR.
type StorageError struct {
	Dir string // path of the log dir
	Err error
}

// Error returns the path of the dir and the cause.
func (e *StorageError) Error() string { return fmt.Sprintf("log dir %s: %v", e.Dir, e.Err) }

// Unwrap returns the cause.
func (e *StorageError) Unwrap() error { return e.Err }

// Error is a refusal with its protocol code and Kafka's message.
type Error struct {
	Code    cluster.ErrorCode
	Message string
	Records []record.RecordError // the invalid records of a produce request; may be empty
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// ErrInconsistentTopicID is returned if a log of the same name belongs to another topic id.
var ErrInconsistentTopicID = &Error{Code: cluster.InconsistentTopicID, Message: "the log belongs to another topic id"}

// errLogGone is returned by operations on a log that was deleted or closed.
var errLogGone = &Error{Code: cluster.UnknownTopicOrPartition, Message: "the log was deleted or closed"}

// Code returns the protocol code of any error of this package. It returns None for nil, and UnknownServerError for
// errors of other packages.
func Code(err error) cluster.ErrorCode {
	if err == nil {
		return cluster.None
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	var se *StorageError
	if errors.As(err, &se) {
		return cluster.KafkaStorageError
	}
	return record.Code(err)
}

func refuse(code cluster.ErrorCode, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// removeIfThere returns nil for "no such file" errors, and other errors unchanged.
func removeIfThere(err error) error {
	if isNotExist(err) {
		return nil
	}
	return err
}

// errno returns the text of the errno in the error's chain, for a log attribute, or "".
func errno(err error) string {
	var no syscall.Errno
	if errors.As(err, &no) {
		return no.Error()
	}
	return ""
}
