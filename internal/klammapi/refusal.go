package klammapi

import (
	"encoding/json"
	"errors"
	"net/http"
)

// Refusal is the error of a request that is not granted. The client gets its status and text.
type Refusal struct {
	Status int // as in HTTP
	Text   string
}

// Error returns the text.
func (e *Refusal) Error() string { return e.Text }

// StatusOf returns the status for an error: that of a Refusal, or else 500.
func StatusOf(err error) int {
	var known *Refusal
	if errors.As(err, &known) {
		return known.Status
	}
	return http.StatusInternalServerError
}

// Answer returns the status and the body for the result of a request.
func Answer(v any, err error) (status int, body []byte) {
	if err == nil {
		if body, err = json.Marshal(v); err == nil {
			return http.StatusOK, body
		}
	}
	body, _ = json.Marshal(map[string]string{"error": err.Error()}) // strings can always be encoded
	return StatusOf(err), body
}
