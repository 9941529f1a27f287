// Package chunk divides lists by the sizes of their items. A limit for the number of items is not enough where clients
// choose the sizes, because logs and stores refuse a large write as a whole.
package chunk

// BySize returns consecutive parts of items whose sizes add up to at most limit. A larger item is a part of its own.
func BySize[T any](items []T, limit int, size func(T) int) (parts [][]T) {
	for len(items) > 0 {
		n := 1
		for sum := size(items[0]); n < len(items); n++ {
			if sum += size(items[n]); sum > limit {
				break
			}
		}
		parts, items = append(parts, items[:n:n]), items[n:]
	}
	return parts
}
