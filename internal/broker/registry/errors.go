package registry

import (
	"errors"
	"fmt"
	"net/http"

	"klamm/internal/klammapi"
)

// Code is the error_code of a response: an HTTP status, alone or with two more digits.
type Code int

// The codes that clients distinguish.
const (
	forbidden             Code = 40301
	subjectNotFound       Code = 40401
	versionNotFound       Code = 40402
	schemaNotFound        Code = 40403
	subjectSoftDeleted    Code = 40404
	subjectNotSoftDeleted Code = 40405
	versionSoftDeleted    Code = 40406
	versionNotSoftDeleted Code = 40407
	levelNotConfigured    Code = 40408
	modeNotConfigured     Code = 40409
	incompatibleSchema    Code = 409
	invalidSchema         Code = 42201
	invalidVersion        Code = 42202
	invalidLevel          Code = 42203
	invalidMode           Code = 42204
	NotPermitted          Code = 42205
	referenceExists       Code = 42206
	invalidSubject        Code = 42208
	SchemaTooLarge        Code = 42209
)

// Error is the body of a response that is not a success.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error. Its message consists of sentences.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// unknownID marks the error for an id or a GUID that no schema has.
type unknownID struct{ error }

// Unwrap returns the *Error.
func (e unknownID) Unwrap() error { return e.error }

// ErrBodyTooLarge refuses a body above BodyMax.
var ErrBodyTooLarge error = &Error{http.StatusRequestEntityTooLarge, "The body has more than 4 MiB."}

func unsupported(feature string) error {
	return Errorf(NotPermitted, "klamm's schema registry does not support %s.", feature)
}

// ResponseOf returns the response for an error. Any other than an *Error has status 503, after which clients retry.
func ResponseOf(err error) klammapi.RegistryResponse {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		e = &Error{http.StatusServiceUnavailable, "The schema registry is unavailable: " + err.Error() + "."}
	}
	status := int(e.Code)
	if status >= 1000 {
		status /= 100
	}
	return klammapi.RegistryResponse{Status: status, Body: marshal(e)}
}
