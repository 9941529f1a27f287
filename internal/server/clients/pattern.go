package clients

import "klamm/internal/klammapi"

// clientIDMax limits the bytes of a client id. Clients may send 32 KiB.
const clientIDMax = 100

// patternOf returns the client id of a row.
func patternOf(clientID string) string { return klammapi.ClientPattern(clip(clientID, clientIDMax)) }
