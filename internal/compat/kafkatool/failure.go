package kafkatool

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/groups"
)

// failure is the error of a command, with the text that Kafka's tools print.
type failure struct {
	class   string // the Java exception that Kafka's log line names
	message string
	cause   error // further details; nil if the message is complete
}

func (f *failure) Error() string { return f.message }

func (f *failure) Unwrap() error { return f.cause }

func kafkaError(name string) string { return kafkaErrors + name }
func serverError(name string) string {
	return byRelease("org.apache.kafka.server.common.", "org.apache.kafka.tools.") + name
}

func illegalArgument(format string, args ...any) error {
	return &failure{class: "java.lang.IllegalArgumentException", message: fmt.Sprintf(format, args...)}
}

// refusedPlan returns the failure for a plan or a file that a tool does not carry out.
func refusedPlan(format string, args ...any) error {
	return &failure{class: serverError("AdminCommandFailedException"), message: fmt.Sprintf(format, args...)}
}

// asFailure converts an error to a failure with a class.
func asFailure(err error) *failure {
	var f *failure
	if errors.As(err, &f) {
		return f
	}
	return &failure{class: "java.lang.RuntimeException", message: err.Error()}
}

// tooOld reports whether no broker supports the request.
func tooOld(err error) bool { return groups.IsUnsupported(err) }

// unknownBroker reports whether a request was for a broker that the cluster does not list. The client library exports
// no error for this.
func unknownBroker(err error) bool { return err != nil && err.Error() == "unknown broker" }

// refused returns the failure for an error code of a broker. It has the broker's message, or else Kafka's general one.
func refused(code cluster.ErrorCode, message *string) error {
	general, known := generalMessages[code]
	f := &failure{class: kafkaError("ApiException"), message: "The broker answered " + code.String() + "."}
	if known {
		f.class, f.message = exceptionClass(kerr.TypedErrorForCode(int16(code))), general
	}
	if message != nil && *message != "" {
		f.message = *message
	}
	return f
}

// unanswered returns the failure of a call without an answer. If the login or the certificate was refused, the failure
// has that reason (Kafka: NetworkClient.processDisconnection). Otherwise it has Kafka's text for a timeout, which names
// the call.
func unanswered(call string, err error) *failure {
	for _, refusal := range []*kerr.Error{kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState} {
		if errors.Is(err, refusal) {
			return &failure{class: exceptionClass(refusal), message: messageOf(refusal, err)}
		}
	}
	var certificate *tls.CertificateVerificationError
	if errors.As(err, &certificate) {
		return &failure{class: kafkaError("SslAuthenticationException"), message: "SSL handshake failed", cause: err}
	}
	return &failure{class: kafkaError("TimeoutException"), message: "Timed out waiting for a node assignment. Call: " + call, cause: err}
}
