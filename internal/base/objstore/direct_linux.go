package objstore

import "golang.org/x/sys/unix"

// direct is the flag that opens a file for writes past the page cache.
const direct = unix.O_DIRECT
