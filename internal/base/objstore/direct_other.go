//go:build !linux

package objstore

const direct = 0
