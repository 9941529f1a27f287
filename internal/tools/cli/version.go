package cli

import (
	"fmt"
	"strings"
)

// UnknownCommit ends the version of a build that has not recorded its commit.
const UnknownCommit = "(commit unknown)"

func printVersion(env Env, version string) {
	fmt.Fprintln(env.Stdout, "klamm", version)
	if strings.HasSuffix(version, UnknownCommit) {
		env.note("This build has not recorded its commit and date. To record them, run make build in a git clone, or build from an archive of git archive.")
	}
}
