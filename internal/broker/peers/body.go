package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"klamm/internal/klammapi"
)

// Between brokers, the body of a request or a response is one line of JSON. Record batches may follow after a newline.
// Earlier releases read the same, so they can answer during an upgrade.

func encode(head any, batches []byte) ([]byte, error) {
	line, err := json.Marshal(head)
	if err != nil || len(batches) == 0 {
		return line, err
	}
	return slices.Concat(line, []byte("\n"), batches), nil
}

func decode(body []byte, head any) (batches []byte, _ error) {
	line, batches, _ := bytes.Cut(body, []byte("\n"))
	return batches, json.Unmarshal(line, head)
}

// Serve is the other end of Client.Call. It passes the request in a body to handle, and returns the body of the
// response.
func Serve[Q, R any](ctx context.Context, body []byte, handle func(context.Context, Q) (R, error)) ([]byte, error) {
	return ServeWithBatches(ctx, body, func(ctx context.Context, request Q, _ []byte) (R, []byte, error) {
		response, err := handle(ctx, request)
		return response, nil, err
	})
}

// ServeWithBatches is the other end of Client.CallWithBatches.
func ServeWithBatches[Q, R any](ctx context.Context, body []byte,
	handle func(ctx context.Context, request Q, batches []byte) (R, []byte, error)) ([]byte, error) {
	var request Q
	batches, err := decode(body, &request)
	if err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
	}
	response, batches, err := handle(ctx, request, batches)
	if err != nil {
		return nil, err
	}
	return encode(response, batches)
}
