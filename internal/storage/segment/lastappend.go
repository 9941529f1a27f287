package segment

import (
	"sync"

	"klamm/internal/storage/logfile"
)

// Place is the position and the size of a batch in its segment.
type Place struct {
	Position int64
	Size     int
}

// lastAppend has the first batch of a segment's last append. Followers and consumers that have caught up all ask for
// it, and so need no search in the file. It is safe for concurrent use.
type lastAppend struct {
	mu     sync.Mutex
	offset int64
	place  Place // zero if there is none
}

func (a *lastAppend) set(offset int64, place Place) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offset, a.place = offset, place
}

// at returns the batch if it begins with the offset.
func (a *lastAppend) at(offset int64) (Place, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.place, a.place.Size > 0 && a.offset == offset
}

// PlaceOf is like Find, but does not return the header. If a truncation has removed the last append, that is beyond
// upTo until the next append replaces it.
func (s *Segment) PlaceOf(offset, upTo int64) (place Place, found bool, err error) {
	if place, ok := s.last.at(offset); ok && place.Position+int64(place.Size) <= upTo {
		// An error of opening the file must fail this partition now. Later it would close the connection.
		_, err = s.file(logfile.LogSuffix, false)
		return place, err == nil, err
	}
	at, found, err := s.Find(offset, upTo)
	return Place{at.Position, at.Header.Size()}, found, err
}
