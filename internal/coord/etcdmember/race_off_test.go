//go:build !race

package etcdmember

const raceEnabled = false
