// Package interop has the tests that need other software: real Kafka clients, and Kafka's own tools and jars. They have
// the build tag interop and are run by `make release-check`, or singly by `make interop RUN=Name`. Both first install
// that software (setup.sh). Each test starts klamm in a separate process, on free loopback ports and in its own folder.
package interop
