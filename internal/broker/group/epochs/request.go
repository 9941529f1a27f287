package epochs

import (
	"math"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Invalid returns INVALID_REQUEST with a message.
func Invalid(message string) *cluster.APIError {
	return &cluster.APIError{Code: cluster.InvalidRequest, Message: message}
}

// Refusal returns the error of a heartbeat that has not reached its group.
func Refusal(code cluster.ErrorCode) cluster.APIError {
	if code == cluster.InvalidGroupID {
		return *Invalid("GroupId can't be empty.")
	}
	return cluster.APIError{Code: code}
}

// CheckNames returns the first fault in the names of a heartbeat. The messages are Kafka's.
func CheckNames(group, member string, instance, rack *string) *cluster.APIError {
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case isBlank(&member):
		return Invalid("MemberId can't be empty.")
	case isBlank(&group):
		return Invalid("GroupId can't be empty.")
	case len(member) > math.MaxInt16 || len(group) > math.MaxInt16: // the limit of a key
		return Invalid("GroupId and MemberId can't be longer than 32767 bytes.")
	case isBlank(instance):
		return Invalid("InstanceId can't be empty.")
	case isBlank(rack):
		return Invalid("RackId can't be empty.")
	}
	return nil
}

// Or returns a field of a heartbeat, in which nil means "as before".
func Or(given *string, before string) string {
	if given == nil {
		return before
	}
	return *given
}
