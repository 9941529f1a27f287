package config

import "slices"

// ownKeys are klamm's own. broker.session.timeout.ms is Kafka's name with klamm's default: the session of every broker,
// not of KRaft's only.
var ownKeys = []*Definition{
	own(def("etcd.cluster", List, "", High, nil, "Brokers that run a member of the etcd cluster: id@host:port for each, with the same value on all brokers. Empty: this broker has an etcd of its own.")),
	own(def("etcd.endpoints", List, "", High, nil, "Addresses of an external etcd: host:port, or https://host:port for TLS.")),
	own(def("etcd.without.tls", Boolean, "false", Medium, nil, "Permits etcd.cluster, or etcd.endpoints on other machines, without TLS although listeners require authentication or certificates, or an authorizer is set.")),
	own(def(clearBackupKey, Boolean, "false", Medium, nil, "Permits a bucket.url without bucket.key.file although listeners require authentication or certificates, or an authorizer is set.")),
	own(def(systemCAsKey, Boolean, "false", Medium, nil, "Permits ssl.client.auth without a trust store. The listener then accepts client certificates of every CA that the system trusts.")),
	own(def(ignoreStoredKey, Boolean, "false", Medium, nil, "Permits a start although the cluster metadata has dynamic SASL or TLS settings that the listeners do not apply.")),
	own(perBroker(def("klamm.ssl.crl.location", String, "", Medium, nil, "PEM file with lists of revoked certificates (CRL). Connections whose other side shows one of them are refused."))),
}

// throttleKeys can only be set while brokers run, never in a file (Kafka: QuotaConfigs.brokerQuotaConfigs).
var throttleKeys = byName(slices.DeleteFunc(slices.Clone(brokerSettings), func(d *Definition) bool { return !d.running }))

var (
	brokerDefinitions = byName(allBrokerDefinitions())
	brokerIndex       = indexByName(brokerDefinitions)
	throttleIndex     = indexByName(throttleKeys)
)

// allBrokerDefinitions joins the settings that fields declare and those without a field.
func allBrokerDefinitions() []*Definition {
	all := slices.Concat(brokerSettings, zooKeeperSettings, brokerKeys, logKeys, coordinatorKeys, groupKeys, securityKeys, zookeeperKeys, foreignKeys, ownKeys)
	all = slices.DeleteFunc(all, func(d *Definition) bool { return d.running })
	return append(all, brokerDefaults(all)...)
}

// BrokerKeys returns the broker keys sorted by name. The caller must not change them.
func BrokerKeys() []*Definition { return brokerDefinitions }

// LookupBroker finds a broker key.
func LookupBroker(name string) (*Definition, bool) {
	d, ok := brokerIndex[name]
	return d, ok
}

func null(name string, t Type, imp Importance, check validator, doc string) *Definition {
	return &Definition{Name: name, Type: t, Importance: imp, check: check, Doc: doc}
}

func perBroker(d *Definition) *Definition {
	d.Update = PerBroker
	return d
}

func clusterWide(d *Definition) *Definition {
	d.Update = ClusterWide
	return d
}

func internal(d *Definition) *Definition {
	d.Internal = true
	return d
}

func own(d *Definition) *Definition {
	d.Own = true
	return d
}

func kafka4(d *Definition) *Definition {
	d.Kafka4 = true
	return d
}
