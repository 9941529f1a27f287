package config

import (
	"fmt"
	"path/filepath"
	"slices"
)

const cordonedKey = "cordoned.log.dirs"

// IsCordoned reports whether a log dir should get no new replicas (KIP-1066).
func (b *Broker) IsCordoned(dir string) bool {
	return slices.ContainsFunc(b.CordonedLogDirs, func(c string) bool { return c == "*" || isSameDir(c, dir) })
}

func isSameDir(a, b string) bool {
	a, errA := filepath.Abs(a)
	b, errB := filepath.Abs(b)
	return errA == nil && errB == nil && a == b
}

// cordonProblem returns the reason why cordoned.log.dirs does not do what it says, or "".
func (b *Broker) cordonProblem() string {
	for _, c := range b.CordonedLogDirs {
		if c != "*" && !slices.ContainsFunc(b.LogDirs, func(dir string) bool { return isSameDir(c, dir) }) {
			return fmt.Sprintf("%s names %s, which is not in log.dirs", cordonedKey, c)
		}
	}
	if !slices.ContainsFunc(b.LogDirs, func(dir string) bool { return !b.IsCordoned(dir) }) {
		return fmt.Sprintf("%s cannot keep replicas from all log dirs of a broker. Use: klamm broker decommission %d",
			cordonedKey, b.ID)
	}
	return ""
}
