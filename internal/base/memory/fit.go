package memory

// Clients may fill two thirds of the memory, so background work such as compaction, restores and recovery must do with
// the rest. Its usual sizes suit a process with ampleBytes, and shrink in proportion below that. Smaller sizes only
// make the work slower. docs/reference/limits.md lists them.
const (
	ampleBytes = 1 << 30
	// scarceBytes ends the shrinking, because the binary and the runtime then take more than the buffers.
	scarceBytes = 128 << 20
)

// Fit returns the size of a buffer, or a number of parallel tasks, for this process. It is between 1 and usual.
func Fit[T int | int64](usual T) T { return T(fit(int64(usual), Own())) }

func fit(usual, process int64) int64 {
	const mib = 1 << 20
	return max(usual*(min(max(process, scarceBytes), ampleBytes)/mib)/(ampleBytes/mib), 1)
}
