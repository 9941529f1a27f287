package kafkatool

import (
	"cmp"
	"crypto/tls"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/protocol/cluster"
)

const kafkaErrors = "org.apache.kafka.common.errors."

// exception returns "org.apache.kafka.common.errors.XException: message" for a failed request, as Java prints it.
// message is the text in the broker's response, or "".
func exception(err error, message string) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return exceptionClass(code) + ": " + cmp.Or(message, messageOf(code, err))
	}
	if certificate, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return kafkaErrors + "SslAuthenticationException: SSL handshake failed: " + certificate.Err.Error()
	}
	return kafkaErrors + "TimeoutException: " + errorText(err)
}

// exceptionClass returns the full name of the Java class for an error code.
func exceptionClass(code *kerr.Error) string {
	if code == kerr.InvalidRecord {
		return "org.apache.kafka.common.InvalidRecordException" // the only one in another package
	}
	if class, ok := irregularClasses[code]; ok {
		return kafkaErrors + class
	}
	var class strings.Builder
	for part := range strings.SplitSeq(strings.Replace(code.Message, "_AUTHORIZATION_FAILED", "_AUTHORIZATION", 1), "_") {
		class.WriteString(part[:1] + strings.ToLower(part[1:]))
	}
	return kafkaErrors + class.String() + "Exception"
}

// messageOf returns the broker's message if it follows the code in the text of err, or else a general one.
func messageOf(code *kerr.Error, err error) string {
	_, message, _ := strings.Cut(err.Error(), code.Error()+": ")
	return cmp.Or(message, generalMessages[cluster.ErrorCode(code.Code)], code.Description)
}

// irregularClasses has the Java classes whose names do not follow from the name of their error code.
var irregularClasses = map[*kerr.Error]string{
	kerr.UnknownServerError:               "UnknownServerException",
	kerr.CorruptMessage:                   "CorruptRecordException",
	kerr.NotLeaderForPartition:            "NotLeaderOrFollowerException",
	kerr.RequestTimedOut:                  "TimeoutException",
	kerr.MessageTooLarge:                  "RecordTooLargeException",
	kerr.StaleControllerEpoch:             "ControllerMovedException",
	kerr.OffsetMetadataTooLarge:           "OffsetMetadataTooLarge",
	kerr.NetworkException:                 "NetworkException",
	kerr.InvalidTopicException:            "InvalidTopicException",
	kerr.RecordListTooLarge:               "RecordBatchTooLargeException",
	kerr.TopicAlreadyExists:               "TopicExistsException",
	kerr.InvalidConfig:                    "InvalidConfigurationException",
	kerr.OutOfOrderSequenceNumber:         "OutOfOrderSequenceException",
	kerr.DuplicateSequenceNumber:          "DuplicateSequenceException",
	kerr.InvalidProducerIDMapping:         "InvalidPidMappingException",
	kerr.InvalidTransactionTimeout:        "InvalidTxnTimeoutException",
	kerr.KafkaStorageError:                "KafkaStorageException",
	kerr.SaslAuthenticationFailed:         "SaslAuthenticationException",
	kerr.DelegationTokenAuthDisabled:      "DelegationTokenDisabledException",
	kerr.DelegationTokenRequestNotAllowed: "UnsupportedByAuthenticationException",
	kerr.NonEmptyGroup:                    "GroupNotEmptyException",
	kerr.PrincipalDeserializationFailure:  "PrincipalDeserializationException",
	kerr.FetchSessionTopicIDError:         "FetchSessionTopicIdException",
}

// generalMessages has the texts that Kafka's tools print for common error codes without a message of the broker.
var generalMessages = map[cluster.ErrorCode]string{
	cluster.UnknownServerError:         "The server experienced an unexpected error when processing the request.",
	cluster.UnknownTopicOrPartition:    "This server does not host this topic-partition.",
	cluster.LeaderNotAvailable:         "There is no leader for this topic-partition as we are in the middle of a leadership election.",
	cluster.RequestTimedOut:            "The request timed out.",
	cluster.BrokerNotAvailable:         "The broker is not available.",
	cluster.StaleControllerEpoch:       "The controller moved to another broker.",
	cluster.InvalidTopicException:      "The request attempted to perform an operation on an invalid topic.",
	cluster.TopicAuthorizationFailed:   "Topic authorization failed.",
	cluster.ClusterAuthorizationFailed: "Cluster authorization failed.",
	cluster.UnsupportedVersion:         "The version of API is not supported.",
	cluster.TopicAlreadyExists:         "Topic with this name already exists.",
	cluster.InvalidPartitions:          "Number of partitions is below 1.",
	cluster.InvalidReplicationFactor:   "Replication factor is below 1 or larger than the number of available brokers.",
	cluster.InvalidReplicaAssignment:   "Replica assignment is invalid.",
	cluster.InvalidConfig:              "Configuration is invalid.",
	cluster.NotController:              "This is not the correct controller for this cluster.",
	cluster.InvalidRequest:             "This most likely occurs because of a request being malformed by the client library or the message was sent to an incompatible broker. See the broker logs for more details.",
	cluster.PolicyViolation:            "Request parameters do not satisfy the configured policy.",
	cluster.ReassignmentInProgress:     "A partition reassignment is in progress.",
	cluster.TopicDeletionDisabled:      "Topic deletion is disabled.",
	cluster.ThrottlingQuotaExceeded:    "The throttling quota has been exceeded.",
	cluster.UnsupportedSASLMechanism:   "The broker does not support the requested SASL mechanism.",
	cluster.IllegalSASLState:           "Request is not valid given the current SASL state.",
	cluster.SASLAuthenticationFailed:   "SASL Authentication failed.",
	cluster.UnknownTopicID:             "This server does not host this topic ID.",
}
