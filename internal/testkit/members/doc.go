// Package members tests the hosting of etcd in simulated time. Its brokers consist of the real packages stores,
// etcdmember and etcdstore with a real etcd, a session and a writer. Run it with `make members`;
// docs/internals/members.md describes it.
package members
