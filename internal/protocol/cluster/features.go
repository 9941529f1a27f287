package cluster

// MetadataVersion is the name of the feature that decides the versions of all records in KRaft's metadata log.
const MetadataVersion = "metadata.version"

// MetadataVersionOf44 is its level in a new cluster of Kafka 4.4: 4.4-IV2.
const MetadataVersionOf44 = 33
