// Package tools has no code. The packages below it are what people use to work with a cluster: the command line and
// the console. They are clients of a broker.
//
// The tests in this folder run them, and Kafka's tools of compat, against real brokers. They are one package, because
// each test binary with a whole broker takes seconds to link.
package tools
