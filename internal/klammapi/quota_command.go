package klammapi

import (
	"cmp"
	"strconv"

	"klamm/internal/base/shell"
)

// QuotaNames are the short names of Kafka's quota keys.
var QuotaNames = map[string]string{
	"producer_byte_rate": "produce", "consumer_byte_rate": "consume", "request_percentage": "requests",
	"controller_mutation_rate": "changes", "connection_creation_rate": "connections",
}

// QuotaCommand returns the command that gives one limit of a client a value, or removes it for 0.
func QuotaCommand(client, key string, value float64) string {
	name := cmp.Or(QuotaNames[key], key)
	if value == 0 {
		return shell.Command("klamm quota unset", client, name)
	}
	return shell.Command("klamm quota set", client, name+"="+strconv.FormatFloat(value, 'f', -1, 64))
}
