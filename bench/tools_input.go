//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A byteSize is a whole number of megabytes.
type byteSize int

const megabyte byteSize = 1e6

var pageSizes = []byteSize{100 * megabyte, 1000 * megabyte}

func (s byteSize) String() string {
	if n := s / megabyte; n%1000 == 0 {
		return fmt.Sprintf("%d GB", n/1000)
	}
	return fmt.Sprintf("%d MB", s/megabyte)
}

// parseSizes reads numbers of megabytes with commas between them.
func parseSizes(list string) (sizes []byteSize, _ error) {
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n <= 0 {
			return nil, fmt.Errorf("%q is not a number of megabytes", text)
		}
		sizes = append(sizes, byteSize(n)*megabyte)
	}
	return sizes, nil
}

// orders is a file with an order in each line.
type orders struct {
	file                    string
	size                    byteSize
	all, withWord, matching int // the orders; those with wantedCity; those that match wantedOrders
}

const (
	// inEachOrder is the name of a field, so it counts the orders in each output format.
	inEachOrder  = "currency"
	wantedCity   = "Osaka"
	wantedOrders = `address.city == "` + wantedCity + `" && total > 500`
)

var writtenOrders = map[byteSize]orders{}

// sharedOrders writes the file of a size once.
func sharedOrders(dir string, size byteSize) (o orders, err error) {
	if o = writtenOrders[size]; o.all == 0 {
		if o, err = writeOrders(filepath.Join(dir, fmt.Sprint("orders-", int(size))), size, false); err == nil {
			writtenOrders[size] = o
		}
	}
	return o, err
}

// writeOrders writes the same orders of about 400 bytes each time. A key and a tab may come before each.
func writeOrders(file string, size byteSize, withKeys bool) (orders, error) {
	f, err := os.Create(file)
	if err != nil {
		return orders{}, err
	}
	o, out, random := orders{file: file, size: size}, bufio.NewWriterSize(f, 1<<20), rand.New(rand.NewPCG(1, 1))
	cities := []string{wantedCity, "Lima", "Zürich", "São Paulo", "Nairobi", "Oslo", "Hanoi", "Perth", "Quebec", "Riga"}
	words := []string{"leave", "it", "at", "the", "back", "door", `\"fragile\"`, "gift", "call", "before", "noon", `\n`}
	var line []byte
	for left := int(size); left > 0; left -= len(line) {
		city, cents, customer := cities[random.IntN(len(cities))], 100+random.IntN(100_000), random.IntN(1e6)
		line = fmt.Appendf(line[:0], `{"id":"%016x","customer":"c-%06d","time":%d,"%s":"EUR","total":%d.%02d,`+
			`"paid":%t,"address":{"city":"%s","zip":%d},"items":[`, random.Uint64(), customer,
			1_700_000_000_000+37*o.all, inEachOrder, cents/100, cents%100, random.IntN(4) > 0, city, random.IntN(1e5))
		for range 1 + random.IntN(5) {
			line = fmt.Appendf(line, `{"sku":"%012x","quantity":%d,"price":%d.%02d},`, random.Uint64()>>16,
				1+random.IntN(9), random.IntN(1000), random.IntN(100))
		}
		line = append(line[:len(line)-1], `],"note":"`...)
		for range random.IntN(28) {
			line = append(append(line, words[random.IntN(len(words))]...), ' ')
		}
		line = append(line, "\"}\n"...)
		if withKeys {
			fmt.Fprintf(out, "c-%06d\t", customer)
		}
		_, _ = out.Write(line) // Flush returns the error
		if o.all++; city == wantedCity {
			if o.withWord++; cents > 50_000 {
				o.matching++
			}
		}
	}
	return o, errors.Join(out.Flush(), f.Sync(), f.Close())
}

// The schemas of an order.
const (
	orderAvro = `{"type": "record", "name": "Order", "fields": [
	{"name": "id", "type": "string"}, {"name": "customer", "type": "string"}, {"name": "time", "type": "long"},
	{"name": "currency", "type": "string"}, {"name": "total", "type": "double"}, {"name": "paid", "type": "boolean"},
	{"name": "address", "type": {"type": "record", "name": "Address", "fields": [
		{"name": "city", "type": "string"}, {"name": "zip", "type": "int"}]}},
	{"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [
		{"name": "sku", "type": "string"}, {"name": "quantity", "type": "int"}, {"name": "price", "type": "double"}]}}},
	{"name": "note", "type": ["null", "string"], "default": null}]}`

	orderProtobuf = `syntax = "proto3";
message Order {
	string id = 1; string customer = 2; int64 time = 3; string currency = 4; double total = 5; bool paid = 6;
	Address address = 7; repeated Item items = 8; string note = 9;
	message Address { string city = 1; int32 zip = 2; }
	message Item { string sku = 1; int32 quantity = 2; double price = 3; }
}`

	orderJSONSchema = `{"type": "object", "required": ["id", "total"], "additionalProperties": false, "properties": {
	"id": {"type": "string"}, "customer": {"type": "string"}, "time": {"type": "integer"},
	"currency": {"enum": ["EUR", "USD"]}, "total": {"type": "number", "minimum": 0}, "paid": {"type": "boolean"},
	"address": {"type": "object", "properties": {"city": {"type": "string"}, "zip": {"type": "integer"}}},
	"items": {"type": "array", "items": {"type": "object", "properties": {
		"sku": {"type": "string"}, "quantity": {"type": "integer"}, "price": {"type": "number"}}}},
	"note": {"type": "string"}}}`
)
