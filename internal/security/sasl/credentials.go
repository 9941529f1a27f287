package sasl

import "fmt"

// A CredentialError is the cause of a Refusal in an exchange that has named a user. The client never gets it.
type CredentialError struct {
	// User is the name that the client has sent. Unless Exists is set, it may be a password that was typed in its place.
	User   string
	Exists bool
	// Mechanism is the one that the client has used. Has is set if the user only has a password for this other one.
	Mechanism, Has string
	// IsOther is set if the fault is not the password of a user: a delegation token is wrong, or a message malformed.
	IsOther bool
	Err     error
}

// Error returns the text for the log.
func (e *CredentialError) Error() string { return fmt.Sprintf("user %q: %v", e.User, e.Err) }

// Unwrap returns Err.
func (e *CredentialError) Unwrap() error { return e.Err }
