package config

// zookeeperKeys are about ZooKeeper as the place of the cluster's state.
var zookeeperKeys = []*Definition{
	null("zookeeper.clientCnxnSocket", String, Medium, nil, "Java class of the ZooKeeper connection."),
	def("zookeeper.metadata.migration.enable", Boolean, "false", High, nil, "Whether the cluster moves from ZooKeeper to KRaft."),
	internal(def("zookeeper.metadata.migration.min.batch.size", Int, "200", Medium, atLeast(1), "Records per batch of that migration.")),
	def("zookeeper.ssl.crl.enable", Boolean, "false", Low, nil, "Whether revocation lists are used towards ZooKeeper."),
	def("zookeeper.ssl.ocsp.enable", Boolean, "false", Low, nil, "Whether OCSP is used towards ZooKeeper."),
	def("zookeeper.ssl.protocol", String, "TLSv1.2", Low, nil, "Preferred TLS version towards ZooKeeper."),
}
