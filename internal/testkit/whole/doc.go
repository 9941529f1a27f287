// Package whole tests whole clusters in simulated time: the shipped brokers, franz-go and klamm's tools, with the
// network, the disks, the metadata store and the bucket in memory. docs/internals/whole-clusters.md explains it.
package whole
