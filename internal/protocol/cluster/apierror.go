package cluster

import "fmt"

// APIError is the error of one item of a request, as it appears in the answer (Kafka: ApiError). The zero value is
// success.
type APIError struct {
	Code    ErrorCode
	Message string // for people; may be empty
}

// Failed reports whether the item has an error.
func (e APIError) Failed() bool { return e.Code != None }

// Errorf returns an APIError with a formatted message.
func Errorf(code ErrorCode, format string, args ...any) APIError {
	return APIError{Code: code, Message: fmt.Sprintf(format, args...)}
}
