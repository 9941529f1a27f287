// Package kafkatools compares klamm's copies of Kafka's tools with the originals of Kafka 3.9.1. Its tests have the
// build tag interop.
package kafkatools
