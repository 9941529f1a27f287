package zkstore

import (
	"strings"

	"klamm/internal/coord"
)

const (
	permRead int32 = 1
	permAll  int32 = 31
)

// Encoded ACLs of new nodes. The creator is the user of the connection.
var (
	openACL      = encodeACL(aclEntry{permAll, "world", "anyone"})
	creatorACL   = encodeACL(aclEntry{permAll, "auth", ""}, aclEntry{permRead, "world", "anyone"})
	sensitiveACL = encodeACL(aclEntry{permAll, "auth", ""})
)

// sensitivePrefixes are the prefixes of nodes with secrets: Kafka's (ZkData.SensitiveRootPaths) and klamm's own.
var sensitivePrefixes = []string{coord.ConfigPath + "/users", coord.ConfigPath + "/brokers", coord.DelegationTokensPath, coord.SecretPath, coord.EnginePath}

type aclEntry struct {
	perms      int32
	scheme, id string
}

func encodeACL(entries ...aclEntry) []byte {
	b := appendInt(nil, int32(len(entries)))
	for _, e := range entries {
		b = appendString(appendString(appendInt(b, e.perms), e.scheme), e.id)
	}
	return b
}

// acl returns the ACL of a new node (Kafka: ZkData.defaultAcls). The node /consumers is open, because consumers of old
// releases create their own nodes below it.
func (s *Store) acl(path string) []byte {
	if !s.o.SetACL || path == coord.ConsumersPath {
		return openACL
	}
	for _, prefix := range sensitivePrefixes {
		if strings.HasPrefix(path, prefix) {
			return sensitiveACL
		}
	}
	return creatorACL
}
