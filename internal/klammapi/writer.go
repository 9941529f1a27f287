package klammapi

import "time"

// Writer is a client that has written to a topic.
type Writer struct {
	By     string    `json:"by"`     // principal
	Client string    `json:"client"` // client id
	At     time.Time `json:"at"`     // of its last write
}
