package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/ops"
)

// The credentials of a context only go to its brokers. A leftover KLAMM_CONTEXT beside the address of another cluster
// would otherwise hand that cluster the password of production.
//
// A context's brokers are those that it lists, and those that these advertise. Only a context that the user has named
// is asked for the latter: a command for a broker on the laptop must not wait for production, or run its password
// command.

// listedBrokers returns the addresses that belong to a context without asking it. `cluster init` adds new hosts to the
// client properties, so these count if they are for the same cluster.
func (c clusterEntry) listedBrokers() []string {
	listed, inFile := brokerList(c.Brokers), clientprops.Brokers(c.CommandConfig)
	if shareBroker(inFile, c.Brokers) {
		listed = append(listed, brokerList(inFile)...)
	}
	return listed
}

// lists reports whether all of some brokers are among the listed ones.
func (c clusterEntry) lists(brokers string) bool {
	return c.Brokers != "" && len(withoutAddresses(brokerList(brokers), c.listedBrokers())) == 0
}

func withoutAddresses(addresses, known []string) []string {
	return slices.DeleteFunc(addresses, func(address string) bool {
		return slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, address) })
	})
}

// checkBrokersOfContext returns an error if a connection would take a context's credentials to another broker.
func (in *input) checkBrokersOfContext(at clusterEntry) error {
	if at.credentialsFor == nil {
		return nil
	}
	others := withoutAddresses(brokerList(at.Brokers), at.credentialsFor)
	if len(others) == 0 {
		return nil
	}
	const next = "To connect to it anyway, name the credentials with --command-config."
	advertised, err := in.advertisedBrokers(at)
	if err != nil {
		return &ops.Error{Next: next, Cause: err, Text: fmt.Sprintf("cannot ask context %s whether %s is one of its brokers: %s",
			at.name, others[0], strings.TrimSuffix(err.Error(), "."))}
	}
	others = withoutAddresses(others, advertised)
	if len(others) > 0 { // not a usage error, because --wait may wait for a new broker to register
		return &ops.Error{Next: next,
			Text: fmt.Sprintf("%s is not a running broker of context %s, so klamm does not send it that context's "+
				"credentials", others[0], at.name)}
	}
	return nil
}

func (in *input) advertisedBrokers(at clusterEntry) ([]string, error) {
	client, err := in.open(at.credentialsFor, at.CommandConfig)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(in, in.timeout)
	defer cancel()
	cluster, err := client.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return cluster.Addresses(), nil
}
