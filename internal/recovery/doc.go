// Package recovery has no code. The packages below it bring things back after a mistake or an accident: a deleted
// topic, an undone change, the lost end of a log, or a whole cluster from its backup. They stand above the broker,
// which does not import them.
//
// Each of them tests its own rules. The tests in this folder run them together in real brokers, and check what clients
// and operators see. They are one package, because each test binary with a whole broker takes seconds to link.
package recovery
