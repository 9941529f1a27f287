// Package arch holds the house rules of the source tree as tests: the allowed imports,
// the required documentation, and the entries of the root folder.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	module = "klamm"
	root   = "../../.."
)

// allowedImports lists, per package below internal/, the klamm packages its non-test files may import.
// A package that is not listed here fails the test, so a new package states its place.
var allowedImports = map[string][]string{
	"base/clock":                 {},
	"base/forecast":              {},
	"base/volume":                {"base/vfs"},
	"base/wait":                  {},
	"base/chunk":                 {},
	"base/memory":                {},
	"base/openfiles":             {},
	"base/ownership":             {},
	"base/panics":                {},
	"base/lazy":                  {},
	"base/cowmap":                {},
	"base/lru":                   {},
	"base/background":            {},
	"base/hostport":              {},
	"base/httpclient":            {},
	"testkit/grouprig":           {"broker/group", "protocol/cluster"},
	"testkit/stubbroker":         {"protocol/wire"},
	"testkit/growth":             {},
	"base/spelling":              {},
	"base/javatime":              {},
	"base/javaregexp":            {},
	"base/re2":                   {},
	"base/tcpport":               {},
	"base/wholefile":             {},
	"base/textfile":              {},
	"base/shell":                 {},
	"base/startup":               {},
	"protocol/cluster":           {},
	"protocol/record":            {"protocol/cluster"},
	"base/vfs":                   {"base/ownership"},
	"base/budget":                {},
	"base/connlimit":             {},
	"schema":                     {"base/lazy", "base/lru", "base/textfile"},
	"klammapi":                   {"protocol/cluster"},
	"klammapi/devcontrol":        {},
	"protocol/internaltopic":     {"protocol/cluster"},
	"klammapi/finding":           {"base/spelling", "protocol/cluster", "protocol/internaltopic", "klammapi"},
	"protocol/wire":              {"base/budget", "base/loglevel", "protocol/cluster", "base/connlimit"},
	"protocol/record/recordtest": {"protocol/record"},
	"protocol/wire/wiretest":     {},
	"testkit/testdisk":           {},
	"testkit/manual":             {},
	"testkit/testport":           {"base/tcpport"},
	"testkit/testproc":           {},
	"testkit/testcluster":        {"base/vfs", "base/panics", "testkit/testport", "testkit/testproc"},
	"testkit/testsize":           {},
	"testkit/simtime":            {},
	"testkit/simtime/run":        {"base/shell"},
	"testkit/whole":              {},
	"testkit/mutants":            {},
	"testkit/members":            {},
	"testkit/fuzz":               {},
	"testkit/jsongen":            {},
	"testkit/schemagen":          {},
	"config":                     {"config/topicrule", "klammapi", "base/memory", "protocol/internaltopic", "base/objurl", "base/volume", "base/javaregexp", "base/javatime", "base/textfile", "protocol/cluster", "protocol/record", "base/spelling", "base/hostport"},
	"config/topicrule":           {"base/spelling", "klammapi", "protocol/cluster"},
	"broker/budgets":             {"config/topicrule", "klammapi", "protocol/cluster"},
	"config/configtest":          {"config"},
	"broker/metadata":            {"base/cowmap", "protocol/cluster", "protocol/wire"},
	"base/quota":                 {},
	"base/loglevel":              {},
	"controller":                 {"protocol/cluster"},
	"coord":                      {"config", "protocol/cluster"},
	"coord/coordtest":            {"protocol/cluster", "coord"},
	"coord/memstore":             {"coord"},
	"coord/etcdstore":            {"coord"},
	"coord/etcdmember/rules":     {},
	"coord/etcdmember":           {"base/memory", "base/openfiles", "base/ownership", "coord/etcdmember/rules", "coord/etcdstore", "base/tcpport", "base/volume", "base/background", "protocol/cluster", "base/connlimit", "klammapi", "coord", "base/vfs"},
	"coord/notify":               {"base/background", "coord"},
	"coord/zkstore":              {"base/textfile", "coord", "base/hostport"},
	"storage/logfile":            {"protocol/cluster", "protocol/record"},
	"storage/integrity":          {"protocol/cluster"},
	"storage/segment":            {"base/vfs", "config", "protocol/cluster", "protocol/record", "storage/logfile", "storage/producer", "storage/retention"},
	"storage/retention":          {"config"},
	"storage/producer":           {"protocol/cluster", "protocol/record"},
	"storage/compact":            {"protocol/cluster", "protocol/record", "storage/producer"},
	"storage/journal":            {"base/vfs", "protocol/cluster", "storage/logfile"},
	"storage/commitlog":          {"storage/journal", "storage/segment", "base/memory", "storage/retention", "base/volume", "base/background", "protocol/cluster", "protocol/record", "base/vfs", "config", "storage/logfile", "storage/integrity", "storage/producer", "storage/compact"},
	"controller/driver":          {"protocol/cluster", "klammapi", "config", "controller", "controller/storeops", "coord", "broker/metadata", "protocol/wire"},
	"controller/storeops":        {"protocol/cluster", "controller", "coord"},
	"broker/group":               {"base/chunk", "protocol/cluster"},
	"broker/group/classic":       {"protocol/cluster", "broker/group"},
	"broker/group/share":         {"protocol/cluster", "broker/group", "broker/share/state"},
	"broker/group/assign":        {"protocol/cluster"},
	"broker/group/codec":         {"broker/group"},
	"broker/group/epochs":        {"protocol/cluster", "broker/group", "broker/group/codec"},
	"broker/group/consumer":      {"base/re2", "protocol/cluster", "broker/group", "broker/group/assign", "broker/group/classic", "broker/group/codec", "broker/group/epochs"},
	"broker/group/streams":       {"protocol/cluster", "broker/group", "broker/group/assign", "broker/group/codec", "broker/group/epochs"},
	"broker/group/coordinator":   {"broker/group/streams", "base/budget", "protocol/cluster", "protocol/record", "config", "broker/metadata", "storage/commitlog", "broker/replica", "broker/group", "broker/group/consumer", "broker/group/classic", "broker/group/share", "broker/share/state", "broker/shard", "storage/producer"},
	"broker/shard":               {"base/background", "protocol/cluster", "protocol/record", "storage/commitlog", "broker/replica"},
	"tools/clientprops":          {"base/httpclient", "base/textfile", "config", "security/certs", "security/kerberos"},
	"tools/groups":               {},
	"tools/ops":                  {"config/topicrule", "base/forecast", "config", "protocol/internaltopic", "tools/groups", "base/textfile", "klammapi/finding", "base/budget", "protocol/cluster", "klammapi", "security/acl", "base/spelling", "tools/schemas", "base/chunk", "protocol/wire", "tools/planner", "tools/recent"},
	"tools/auditlog":             {"klammapi", "protocol/cluster", "protocol/wire", "tools/ops"},
	"tools/backup":               {"klammapi", "protocol/cluster", "protocol/wire", "tools/ops"},
	"tools/connect":              {"klammapi", "tools/ops", "tools/recent", "tools/records"},
	"tools/change":               {"config/topicrule", "base/loglevel", "config", "klammapi", "tools/backup", "tools/ops"},
	"tools/console/fetcher":      {"protocol/cluster", "protocol/record", "tools/console/memory", "tools/ops", "tools/records", "tools/records/batches"},
	"tools/console/memory":       {"base/budget", "protocol/wire", "tools/ops", "tools/recent"},
	"tools/console/ownbroker":    {"klammapi", "protocol/wire", "tools/ops"},
	"tools/console/timeline":     {"klammapi", "tools/ops"},
	"tools/recent":               {},
	"tools/records":              {"config", "tools/schemas", "klammapi", "protocol/record", "tools/fetchsize", "tools/groups", "tools/ops", "tools/producer", "tools/recordfile", "tools/records/batches"},
	"tools/records/batches":      {"protocol/record"},
	"tools/schemaimport":         {"base/chunk", "klammapi", "schema", "security/acl", "tools/ops"},
	"tools/filter":               {"base/spelling", "tools/ops"},
	"tools/planner":              {"klammapi"},
	"tools/recordtext":           {"tools/schemas"},
	"tools/schemadiff":           {"schema"},
	"tools/schemas":              {"protocol/record", "base/lru", "schema", "base/spelling"},
	"tools/console":              {"config/topicrule", "tools/connect", "base/httpclient", "base/textfile", "tools/change", "tools/recordtext", "config", "klammapi/finding", "base/budget", "base/connlimit", "klammapi", "tools/ops", "tools/recordfile", "tools/schemas", "klammapi/devcontrol", "tools/filter", "tools/auditlog", "tools/backup", "tools/console/fetcher", "tools/console/memory", "tools/console/ownbroker", "tools/console/timeline", "tools/schemadiff", "tools/records"},
	"tools/cli":                  {"config/topicrule", "tools/connect", "tools/change", "tools/recordtext", "base/objurl", "klammapi/finding", "base/textfile", "tools/clientprops", "config", "klammapi", "tools/ops", "tools/provision", "security/certs", "tools/schemas", "base/spelling", "tools/recordfile", "protocol/record", "klammapi/devcontrol", "base/hostport", "tools/filter", "base/wholefile", "tools/auditlog", "tools/backup", "tools/records", "tools/schemaimport"},
	"compat/kafkatool":           {"klammapi", "base/re2", "base/httpclient", "tools/groups", "base/textfile", "tools/clientprops", "protocol/cluster", "config", "tools/fetchsize", "tools/ops", "tools/producer", "protocol/record", "security/acl", "storage/logfile", "base/javatime", "base/hostport"},
	"tools/fetchsize":            {},
	"tools/producer":             {},
	"tools/recordfile":           {"base/textfile", "protocol/record"},
	"tools/provision":            {"base/ownership", "base/textfile", "config", "security/certs", "security/scram", "base/wholefile"},
	"compat/zkdoctor":            {"klammapi", "coord/migrate/move", "klammapi/finding", "protocol/cluster", "coord", "base/loglevel", "storage/logfile", "security/acl"},
	"coord/migrate":              {"protocol/cluster", "coord", "coord/migrate/move"},
	"coord/migrate/move":         {},
	"coord/migrate/mover":        {"protocol/cluster", "klammapi", "coord", "coord/migrate", "coord/migrate/move", "coord/relay"},
	"coord/relay":                {"coord"},
	"broker/replica":             {"broker/registry/validation", "protocol/internaltopic", "base/volume", "base/background", "base/budget", "protocol/cluster", "protocol/record", "protocol/wire", "broker/metadata", "storage/commitlog", "config", "base/quota", "storage/producer"},
	"broker/topics":              {"config/topicrule", "protocol/internaltopic", "protocol/cluster", "controller", "config", "klammapi", "coord", "broker/metadata"},
	"broker/peers":               {"base/background", "broker/settings", "coord", "protocol/cluster", "config", "klammapi", "protocol/wire"},
	"broker/settings":            {"config/topicrule", "klammapi", "protocol/internaltopic", "protocol/cluster", "config", "coord", "base/quota", "broker/topics", "security/scram", "security/users"},
	"server/api/senders":         {"base/loglevel", "broker/metadata", "broker/replica", "coord", "protocol/cluster", "protocol/wire"},
	"server/api/auditing":        {"recovery/undo", "base/loglevel", "base/quota", "broker/group", "broker/metadata", "broker/settings", "broker/topics", "coord", "protocol/cluster", "config", "klammapi", "protocol/wire", "security/acl", "security/token"},
	"server/api":                 {"broker/registry/validation", "config/topicrule", "broker/group/streams", "broker/telemetry", "server/clients", "recovery/undo", "base/re2", "broker/share", "broker/share/state", "broker/share/coordinator", "broker/share/leader", "server/api/auditing", "server/api/senders", "base/budget", "protocol/cluster", "controller", "klammapi", "protocol/record", "protocol/wire", "config", "broker/metadata", "coord", "storage/commitlog", "broker/replica", "broker/group", "broker/group/assign", "broker/group/consumer", "broker/group/share", "base/quota", "base/loglevel", "broker/shard", "broker/txn", "broker/txn/producerid", "broker/txn/verifier", "broker/settings", "broker/topics", "security/acl", "security/authorizer", "security/scram", "security/token", "security/users", "storage/producer"},
	"broker/registry":            {"config", "protocol/record", "base/cowmap", "klammapi", "schema", "security/acl"},
	"broker/registry/validation": {"broker/registry", "config", "protocol/cluster", "protocol/record"},
	"broker/registry/coordinator": {"schema", "base/background", "base/budget", "base/chunk", "base/connlimit", "broker/group", "broker/metadata",
		"broker/peers", "broker/registry", "broker/replica", "broker/topics", "coord", "protocol/cluster", "config",
		"klammapi", "protocol/record", "security/acl", "security/authorizer", "storage/commitlog"},
	"broker/txn":               {"base/chunk", "protocol/cluster"},
	"broker/txn/coordinator":   {"base/budget", "protocol/cluster", "coord", "protocol/record", "config", "broker/metadata", "broker/replica", "broker/shard", "broker/txn", "broker/txn/producerid", "protocol/wire"},
	"broker/txn/producerid":    {"protocol/cluster", "config", "coord"},
	"broker/txn/verifier":      {"protocol/cluster", "broker/metadata", "broker/shard", "protocol/wire"},
	"broker/share":             {"protocol/cluster", "broker/share/state"},
	"broker/share/state":       {"protocol/cluster"},
	"broker/share/coordinator": {"base/background", "base/budget", "protocol/cluster", "config", "protocol/record", "protocol/wire", "broker/metadata", "broker/replica", "broker/shard", "broker/share/state"},
	"broker/share/deadletter":  {"broker/metadata", "broker/share", "broker/topics", "protocol/cluster", "config", "protocol/record", "protocol/wire"},
	"broker/share/leader":      {"klammapi", "base/background", "broker/share/deadletter", "base/budget", "base/loglevel", "protocol/cluster", "config", "protocol/record", "protocol/wire", "storage/commitlog", "storage/segment", "broker/metadata", "broker/replica", "broker/share", "broker/share/state"},
	"broker/txn/version":       {"coord"},
	"node":                     {"*"},
	"stores": {"base/background", "base/vfs", "base/volume", "controller/driver", "coord", "coord/etcdmember",
		"coord/etcdmember/rules", "coord/etcdstore", "coord/migrate",
		"coord/migrate/move", "coord/migrate/mover", "coord/zkstore", "protocol/cluster", "config", "klammapi",
		"security/certs", "storage/commitlog", "storage/logfile"},
	"compat/image":     {"compat/kafkatool", "tools/clientprops", "base/httpclient", "base/textfile", "broker/topics", "node", "config", "base/hostport"},
	"broker/lifecycle": {"storage/retention", "base/background", "coord/migrate/takeover", "protocol/cluster", "storage/commitlog", "config", "coord", "broker/metadata", "broker/replica", "broker/settings", "base/vfs", "protocol/wire", "storage/logfile"},
	"recovery/rollback": {"base/vfs", "broker/lifecycle", "broker/settings", "coord", "protocol/cluster", "config",
		"storage/commitlog", "storage/logfile", "storage/retention"},
	"broker/telemetry/telemetrytest": {"klammapi"},

	"broker/telemetry": {"base/budget", "protocol/cluster", "config", "klammapi", "protocol/record"},
	"server/clients": {"broker/registry/validation", "broker/registry", "broker/registry/coordinator", "broker/telemetry", "base/connlimit", "base/quota", "broker/metadata", "protocol/cluster", "config", "klammapi",
		"protocol/wire", "security/acl", "security/authorizer", "security/sasl"},
	"server/audit":          {"base/background", "protocol/cluster", "klammapi", "base/loglevel", "broker/metadata", "protocol/record", "broker/peers", "base/vfs", "protocol/wire", "storage/logfile"},
	"base/objurl":           {},
	"base/objstore":         {"base/ownership", "base/httpclient", "base/objurl", "base/textfile"},
	"testkit/tests3":        {},
	"storage/archive":       {"base/memory", "base/objstore", "base/textfile", "protocol/cluster", "protocol/record"},
	"recovery/bucket/round": {"base/memory", "base/chunk", "base/objstore", "coord", "protocol/cluster", "storage/archive", "storage/logfile"},
	"recovery/remains": {"base/objstore", "recovery/bucket", "broker/metadata", "coord", "protocol/cluster", "klammapi",
		"protocol/record", "storage/archive", "storage/commitlog", "storage/logfile"},
	"recovery/bucket": {"base/background", "base/objstore", "base/objurl", "base/volume", "broker/metadata", "broker/peers",
		"coord", "coord/migrate", "protocol/cluster", "config", "klammapi", "protocol/record",
		"recovery/bucket/round", "storage/archive", "storage/commitlog", "storage/retention"},
	"recovery/restore": {"base/memory", "base/objstore", "base/vfs", "base/volume", "broker/metadata", "broker/peers",
		"broker/replica", "broker/topics", "coord", "coord/migrate", "coord/migrate/takeover", "protocol/cluster",
		"config", "protocol/internaltopic", "klammapi", "protocol/record", "recovery/bucket",
		"recovery/bucket/round", "recovery/trash", "security/scram", "storage/archive", "storage/commitlog",
		"storage/logfile", "storage/producer"},
	"recovery/lostend": {"broker/peers", "base/background", "broker/group", "broker/group/coordinator", "broker/metadata", "broker/replica",
		"broker/txn", "broker/txn/coordinator", "coord", "protocol/cluster", "klammapi"},
	"recovery/merge": {"broker/peers", "base/volume", "broker/txn", "base/background", "broker/metadata", "broker/replica", "broker/topics", "recovery/trash", "coord",
		"protocol/cluster", "klammapi", "protocol/record", "storage/commitlog"},
	"recovery/undo": {"broker/registry", "storage/retention", "base/background", "base/chunk", "base/loglevel", "base/volume", "broker/group", "broker/group/share",
		"broker/lag", "broker/metadata", "broker/replica", "broker/settings", "broker/shard", "recovery/trash", "coord", "protocol/cluster",
		"config", "klammapi", "security/acl", "security/authorizer", "storage/commitlog", "storage/logfile"},
	"recovery/trash": {"storage/retention", "base/volume", "base/background", "base/cowmap", "base/chunk", "protocol/cluster", "storage/commitlog", "config", "coord", "broker/group", "klammapi", "broker/metadata", "protocol/record", "broker/replica"},
	"web":            {"web/metrics", "base/openfiles", "base/loglevel", "broker/registry", "broker/registry/coordinator", "security/sasl", "base/budget", "base/connlimit", "server/admin", "coord", "klammapi", "protocol/wire", "security/acl", "tools/console", "tools/ops", "klammapi/devcontrol", "protocol/cluster"},
	"server/admin":   {"config/topicrule", "broker/budgets", "broker/settings", "base/forecast", "broker/registry/coordinator", "server/clients", "broker/group", "broker/peers", "recovery/lostend", "recovery/remains", "storage/retention", "protocol/internaltopic", "recovery/bucket", "recovery/restore", "recovery/merge", "recovery/undo", "base/volume", "base/httpclient", "base/background", "base/budget", "base/loglevel", "base/quota", "server/audit", "broker/lag", "broker/lifecycle", "broker/metadata", "broker/replica", "recovery/trash", "controller", "controller/driver", "coord", "protocol/cluster", "config", "klammapi/finding", "klammapi", "protocol/wire", "security/acl", "security/authorizer", "storage/commitlog"},
	"broker/lag":     {"base/chunk", "broker/peers", "broker/group/consumer", "broker/group/share", "broker/group/streams", "protocol/cluster", "storage/commitlog", "broker/group", "broker/metadata", "klammapi"},
	"web/metrics":    {"broker/telemetry", "broker/registry", "base/background", "broker/share", "broker/share/coordinator", "broker/share/leader", "klammapi", "base/budget", "protocol/cluster", "storage/commitlog", "controller/driver", "coord", "broker/group", "broker/group/coordinator", "broker/lag", "broker/metadata", "base/quota", "broker/replica", "broker/txn", "broker/txn/coordinator", "protocol/wire"},
	"testkit/upset":  {},
	"testkit/sim":    {"protocol/cluster", "controller", "controller/storeops", "coord", "coord/memstore", "storage/integrity"},

	"storage/commitlog/commitlogtest": {"protocol/cluster", "storage/commitlog"},

	"compat/kraft":           {"protocol/cluster", "protocol/record"},
	"coord/migrate/takeover": {"coord", "coord/migrate"},
	"compat/convert":         {"base/quota", "coord", "protocol/cluster", "config", "compat/kraft", "security/acl", "security/scram"},
	"compat/convert/inplace": {"base/ownership", "base/vfs", "protocol/cluster", "compat/kraft", "protocol/record", "storage/logfile", "compat/convert"},

	"recovery": {},
	"tools":    {},
	"testkit/testbroker": {"base/vfs", "coord", "coord/memstore", "node", "protocol/cluster", "config",
		"klammapi/finding", "protocol/record", "stores", "testkit/testcluster", "testkit/testdisk", "testkit/testport",
		"testkit/testsize", "tools/cli", "compat/kafkatool", "tools/ops", "tools/auditlog", "klammapi"},

	"security/acl":        {"base/cowmap"},
	"security/certs":      {"base/background", "base/javaregexp", "base/textfile", "config", "klammapi", "base/connlimit"},
	"security/kerberos":   {"base/javaregexp", "base/textfile"},
	"security/sasl":       {"protocol/cluster", "protocol/wire", "security/kerberos", "security/scram"},
	"security/oauth":      {"base/httpclient", "base/background", "base/textfile"},
	"security/scram":      {},
	"security/users":      {"security/scram"},
	"security/token":      {"base/background", "coord", "coord/notify", "security/sasl", "security/scram"},
	"security/authorizer": {"base/background", "coord", "coord/notify", "security/acl"},
}

// forbiddenImports lists the packages of others that a package must not import.
var forbiddenImports = map[string][]string{
	"controller":            {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "io", "crypto/rand"},
	"broker/registry":       {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "log/slog", "log", "crypto/rand"},
	"broker/txn":            {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/classic":  {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/assign":   {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/consumer": {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/codec":    {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/epochs":   {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/streams":  {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group/share":    {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"broker/group":          {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"recovery/bucket/round": {"net", "os", "math/rand", "math/rand/v2", "crypto/rand", "log/slog", "log"},
	"broker/share":          {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"protocol/cluster":      {"net", "os", "time", "sync", "context", "log/slog", "log"},
	"base/quota":            {"net", "os", "context", "log/slog", "log"},
	"protocol/record":       {"net", "os", "context", "log/slog", "log"},
	"storage/logfile":       {"net", "os", "sync", "context", "log/slog", "log"},
	"storage/integrity":     {"net", "os", "time", "sync", "context", "log/slog", "log", "io"},
	"storage/producer":      {"net", "os", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "io"},
	"storage/compact":       {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "io"},
	"storage/retention":     {"net", "os", "time", "sync", "context", "log/slog", "log", "io"},
	"server/api":            {"net"},
	"broker/telemetry":      {"net", "os", "context", "log/slog", "log"},
	"broker/topics":         {"github.com/twmb/franz-go/pkg/kmsg"},
	"broker/settings":       {"github.com/twmb/franz-go/pkg/kmsg"},

	"compat/kraft":       {"net", "os", "time", "sync", "context", "log/slog", "log"},
	"compat/convert":     {"net", "os", "time", "sync", "context", "log/slog", "log", "crypto/rand"},
	"coord/migrate/move": {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},

	"coord/etcdmember/rules": {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},

	"security/scram": {"net", "os", "time", "sync", "context", "log/slog", "log"},
	"security/acl":   {"net", "os", "time", "sync", "context", "log/slog", "log"},
}

// rootEntries are the only names allowed in the root folder.
var rootEntries = []string{".ci", ".dockerignore", ".git", ".gitattributes", ".gitignore", ".python-version", "CHANGELOG.md", "CONTRIBUTING.md", "Dockerfile", "LICENSE", "Makefile", "README.md", "bench", "bin", "cmd", "compose.yaml", "dist", "docs", "go.mod", "go.sum", "internal", "interop", "klamm-data", "klammtest", "packaging"}

// The wall clock can be set by hours at any moment. A duration is the difference of two time.Time values that come from
// time.Now, or of two readings of package clock; never of numbers of the wall clock.
func TestDurationsAreNotMeasuredByTheWallClock(t *testing.T) {
	t.Parallel()
	for _, files := range packages(t) {
		for name, f := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if what := wallClockDuration(n); what != "" {
					t.Errorf("%s measures a duration by the wall clock: %s; use package clock", name, what)
				}
				return true
			})
		}
	}
}

// wallClockDuration describes how an expression measures a duration by the wall clock, or returns "".
func wallClockDuration(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.SUB && (isWallNumber(n.X) || isWallNumber(n.Y)) {
			return "a difference with time.Now().Unix..."
		}
	case *ast.CallExpr:
		sel, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || len(n.Args) != 1 {
			return ""
		}
		switch sel.Sel.Name {
		case "Since", "Until", "Sub":
			if made, ok := n.Args[0].(*ast.CallExpr); ok && isCallOf(made, "time", "Unix", "UnixMilli", "UnixMicro") {
				return sel.Sel.Name + "(time.Unix...)"
			}
		case "Time": // the time of a pure core, which measures its timeouts by it
			if isWallNumber(n.Args[0]) {
				return "the time of a core is time.Now().Unix..."
			}
		}
	}
	return ""
}

// isWallNumber reports whether an expression is time.Now() as a number.
func isWallNumber(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !strings.HasPrefix(sel.Sel.Name, "Unix") {
		return false
	}
	now, ok := sel.X.(*ast.CallExpr)
	return ok && isCallOf(now, "time", "Now")
}

func isCallOf(call *ast.CallExpr, pkg string, names ...string) bool {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains(names, sel.Sel.Name) {
		return false
	}
	x, ok := sel.X.(*ast.Ident)
	return ok && x.Name == pkg
}

// Each type of node has one decoder and one meaning of an absent or a malformed node.
func TestNodesOfTheTreeAreReadByTheTypedClient(t *testing.T) {
	for pkg, files := range packages(t) {
		if pkg == "coord" || strings.HasPrefix(pkg, "coord/") && pkg != "coord/migrate" {
			continue
		}
		for name, f := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "GetMany" {
					t.Errorf("%s calls GetMany; use coord.Reads", name)
				}
				return true
			})
		}
	}
}

func TestImportsOnlyPointDown(t *testing.T) {
	for pkg, files := range packages(t) {
		allowed, known := allowedImports[pkg]
		if !known {
			t.Errorf("internal/%s is not in the table of allowed imports", pkg)
			continue
		}
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			for _, imp := range f.Imports {
				name, _ := strconv.Unquote(imp.Path.Value)
				if slices.Contains(forbiddenImports[pkg], name) {
					t.Errorf("%s imports %q, which internal/%s must not", path, name, pkg)
				}
				inner, isOurs := strings.CutPrefix(name, module+"/internal/")
				if inner == "base/lazy" || inner == "base/shell" || (inner == "base/panics" || inner == "base/clock" || inner == "base/wait") && !slices.Contains(forbiddenImports[pkg], "time") {
					continue // they stand beside the standard library's time
				}
				if isOurs && !slices.Contains(allowed, inner) && !slices.Contains(allowed, "*") {
					t.Errorf("%s imports internal/%s; internal/%s may import %v", path, inner, pkg, allowed)
				}
			}
		}
	}
}

func TestEveryPackageHasADocComment(t *testing.T) {
	for pkg, files := range packages(t) {
		documented := false
		for _, f := range files {
			documented = documented || f.Doc != nil && strings.HasPrefix(f.Doc.Text(), "Package ")
		}
		if !documented {
			t.Errorf("internal/%s has no package comment", pkg)
		}
	}
}

func TestEveryExportedNameIsDocumented(t *testing.T) {
	for pkg, files := range packages(t) {
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			for _, d := range f.Decls {
				if name := undocumented(d); name != "" {
					t.Errorf("%s: exported %s of internal/%s has no doc comment", path, name, pkg)
				}
			}
		}
	}
}

func TestRootFolderHoldsOnlyKnownEntries(t *testing.T) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !slices.Contains(rootEntries, e.Name()) {
			t.Errorf("%s is in the root folder, but not in the list of files that belong there", e.Name())
		}
	}
}

// undocumented returns the first exported name of the declaration that lacks a comment, or "".
func undocumented(d ast.Decl) string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && (d.Recv == nil || receiverExported(d.Recv)) {
			return d.Name.Name
		}
	case *ast.GenDecl:
		if d.Tok == token.IMPORT || d.Doc != nil {
			return ""
		}
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && s.Doc == nil {
					return s.Name.Name
				}
			case *ast.ValueSpec:
				if s.Names[0].IsExported() && s.Doc == nil && s.Comment == nil {
					return s.Names[0].Name
				}
			}
		}
	}
	return ""
}

func receiverExported(r *ast.FieldList) bool {
	t := r.List[0].Type
	if s, ok := t.(*ast.StarExpr); ok {
		t = s.X
	}
	if x, ok := t.(*ast.IndexExpr); ok {
		t = x.X
	}
	id, ok := t.(*ast.Ident)
	return ok && id.IsExported()
}

// packages returns every package below internal/, keyed by its folder, with its files.
func packages(t *testing.T) map[string]map[string]*ast.File {
	t.Helper()
	out, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// parsed parses the tree once for all tests.
var parsed = sync.OnceValues(func() (map[string]map[string]*ast.File, error) {
	fset := token.NewFileSet()
	out := map[string]map[string]*ast.File{}
	base := filepath.Join(root, "internal")
	err := filepath.WalkDir(base, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		pkg, _ := filepath.Rel(base, filepath.Dir(path))
		if pkg == "testkit/arch" {
			return nil
		}
		f, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if out[pkg] == nil {
			out[pkg] = map[string]*ast.File{}
		}
		out[pkg][path] = f
		return nil
	})
	return out, err
})

// Settings with a field are documented as having an effect, so some code must read each field.
func TestEverySettingWithAFieldIsRead(t *testing.T) {
	const configs = "config"
	fields, read := map[string]bool{}, map[string]int{}
	for dir, files := range packages(t) {
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.TypeSpec:
					if s, ok := n.Type.(*ast.StructType); ok && dir == configs && n.Name.Name == "Broker" {
						for _, field := range s.Fields.List {
							for _, name := range field.Names {
								fields[name.Name] = true
							}
						}
					}
				case *ast.SelectorExpr:
					read[n.Sel.Name]++
				}
				return true
			})
		}
	}
	if len(fields) == 0 {
		t.Fatal("config.Broker has no fields")
	}
	for name := range fields {
		if ast.IsExported(name) && read[name] == 0 {
			t.Errorf("no code reads config.Broker.%s: remove the field, so that the broker warns about a setting without effect", name)
		}
	}
}
