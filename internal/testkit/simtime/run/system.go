package main

import "runtime"

// etcd opens its sockets and files itself. For the test of its members, a further part of the overlay passes dials,
// listens and syncs to simtime.System. Other builds leave it out, because it makes Go compile many packages again.

var systemAdditions = map[string]string{
	"net/zsimtime.go": linkByName(`package net

import (
	"context"
	_ "unsafe"
)

//go:linkname simDial klamm/internal/testkit/simtime.dial
func simDial(ctx context.Context, address string) (Conn, error)

//go:linkname simListen klamm/internal/testkit/simtime.listen
func simListen(address string) (Listener, error)
`),
	"syscall/zsimtime.go": linkByName(`package syscall

import _ "unsafe"

//go:linkname simSync klamm/internal/testkit/simtime.syncFile
func simSync() bool
`),
}

// The conditions keep the rest of each function alive, which could otherwise be inlined.
var systemEdits = []edit{
	// etcd's loop for slow watchers pauses for as long as its last round took, which is no time here.
	after("time/tick.go", "func (t *Ticker) Reset(d Duration) {", "if d == 0 { d = 1 }"),

	replace("net/dial.go", "\n\t// Shadow the nettrace",
		"if c, err := simDial(ctx, address); c != nil || err != nil { return c, err }\n\t// Shadow the nettrace"),
	after("net/dial.go", "Listen(ctx context.Context, network, address string) (Listener, error) {",
		"if l, err := simListen(address); l != nil || err != nil { return l, err }"),
	after(linuxCalls, "func Fsync(fd int) (err error) {", "if simSync() { return nil }"),
	after(linuxCalls, "func Fdatasync(fd int) (err error) {", "if simSync() { return nil }"),
}

const linuxCalls = "syscall/zsyscall_linux_" + runtime.GOARCH + ".go"
