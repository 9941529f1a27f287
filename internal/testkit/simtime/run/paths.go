package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

// pathLine says how often a run has reached a rare path. A run prints one for each path, also with 0.
var pathLine = regexp.MustCompile(`whole: reached=(\d+) (.+)\n`)

// fixedSeeds is the number of seeds that CI runs.
const fixedSeeds = 20

// pathCount says how often a rare path was reached, and by how many jobs.
type pathCount struct{ times, seeds, scripts int }

// pathCounts has the rare paths by their names.
type pathCounts map[string]pathCount

func (all pathCounts) add(res result) {
	reached := map[string]int{} // a script with subtests has several lines for a path
	for _, m := range pathLine.FindAllStringSubmatch(res.output, -1) {
		n, _ := strconv.Atoi(m[1])
		reached[m[2]] += n
	}
	for path, n := range reached {
		c := all[path]
		c.times += n
		if res.script == "" {
			c.seeds += min(n, 1)
		} else {
			c.scripts += min(n, 1)
		}
		all[path] = c
	}
}

func (all pathCounts) print(out io.Writer) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintln(out, "TIMES  SEEDS  SCRIPTS  RARE PATH")
	for _, path := range slices.Sorted(maps.Keys(all)) {
		c := all[path]
		fmt.Fprintf(out, "%5d  %5d  %7d  %s\n", c.times, c.seeds, c.scripts, path)
	}
}

func (all pathCounts) unreached() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(path string) bool { return all[path].times > 0 })
}

// withoutPaths removes the lines about rare paths from the output of a process.
func withoutPaths(output string) string { return pathLine.ReplaceAllString(output, "") }
