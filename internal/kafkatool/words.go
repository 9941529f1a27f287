package kafkatool

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// says returns an error with the text of Kafka's tool, which may end with a full stop.
func says(format string, args ...any) error { return toolError(fmt.Sprintf(format, args...)) }

type toolError string

func (e toolError) Error() string { return string(e) }

const kafkaErrors = "org.apache.kafka.common.errors."

// exceptions are the Java classes whose names do not follow from the error code's.
var exceptions = map[string]string{
	"INVALID_CONFIG": "InvalidConfigurationException", "TOPIC_ALREADY_EXISTS": "TopicExistsException", "NON_EMPTY_GROUP": "GroupNotEmptyException",
	"REQUEST_TIMED_OUT": "TimeoutException", "UNKNOWN_SERVER_ERROR": "UnknownServerException", "INVALID_TOPIC_EXCEPTION": "InvalidTopicException",
	"REASSIGNMENT_IN_PROGRESS": "ReassignmentInProgressException", "RESOURCE_NOT_FOUND": "ResourceNotFoundException",
	"DELEGATION_TOKEN_REQUEST_NOT_ALLOWED": "UnsupportedByAuthenticationException",
}

// exception returns "org.apache.kafka.common.errors.XException: message" for a broker's answer, as Java prints it.
func exception(err error, message string) string {
	var ke *kerr.Error
	if !errors.As(err, &ke) {
		return kafkaErrors + "TimeoutException: " + err.Error()
	}
	class, ok := exceptions[ke.Message]
	if !ok {
		var b strings.Builder
		for _, part := range strings.Split(strings.Replace(ke.Message, "_AUTHORIZATION_FAILED", "_AUTHORIZATION", 1), "_") {
			b.WriteString(part[:1] + strings.ToLower(part[1:]))
		}
		class = b.String() + "Exception"
	}
	if message == "" {
		message = ke.Description
	}
	return kafkaErrors + class + ": " + message
}

// errNoAnswer is the error of a broker or partition that is missing in a response.
var errNoAnswer = errors.New("no broker has answered")
