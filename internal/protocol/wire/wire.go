// Package wire implements the Kafka protocol: frames, headers, the codec, the table of supported API versions, the
// server for connections, and the client for connections to other brokers.
//
// # Server
//
// A connection has two goroutines. The reader reads the frames, decodes them and calls the Handler, in order. The
// handler responds with Request.Respond, at once or later, from any goroutine. The writer sends the responses in the
// order of their requests. If a connection has too many requests without a response, the reader pauses, so that a
// client cannot accumulate work.
//
// # Memory
//
// The memory for a frame grows as its bytes arrive, whatever length it claims, and a message is only decoded when it is
// complete. Frames and responses are in pooled buffers. The Records of a Produce request alias the frame until the
// response. The record bytes of a fetch response come from files. They are sent by the kernel, or read in pieces
// into pooled buffers, when the response is written.
//
// # Locks
//
// Conn.mu guards a connection's queue of requests, quotas.mu the connection counts, and Server.mu the set of
// connections. No lock is held while another one is taken, nor during IO, a channel operation or a callback.
package wire
