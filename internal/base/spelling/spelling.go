// Package spelling finds the name that a person has probably meant.
package spelling

import "slices"

// nameMax is the length of the longest name that people type. The time for a comparison grows with its square.
const nameMax = 255

// Nearest returns the candidate with the fewest edits to name, or "" if more than a third of the characters differ.
// Of equally near ones it returns the first in alphabetical order.
func Nearest(name string, candidates []string) string {
	if len(name) > nameMax {
		return ""
	}
	best, least := "", max(1, len(name)/3)+1
	for _, c := range candidates {
		if d := Distance(name, c, least+1); d < least || d == least && c < best {
			best, least = c, d
		}
	}
	return best
}

// Distance returns the number of single-character edits between a and b, transpositions included, or limit if there are
// at least that many.
func Distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	n := len(b) + 1
	rows := slices.Grow(make([]int, 0, 3*64), 3*n)[:3*n] // short names need no allocation
	before, last, row := rows[:n], rows[n:2*n], rows[2*n:]
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return min(last[len(b)], limit)
}
