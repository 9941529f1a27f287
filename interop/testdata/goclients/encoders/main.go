// Command encoders writes records with sarama's encoders. encoders_test.go describes its arguments and its input.
package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	for _, topic := range os.Args[2:] {
		if err := write(os.Args[1], topic, string(input)); err != nil {
			log.Fatalf("%s: %v", topic, err)
		}
	}
}

func write(broker, topic, input string) error {
	config := sarama.NewConfig()
	c := &config.Producer
	var codec string
	var level int
	if _, err := fmt.Sscan(strings.ReplaceAll(topic, "-", " "), &codec, &level, &c.Flush.Bytes); err != nil {
		return err
	}
	if err := c.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}
	if level != 0 {
		c.CompressionLevel = level
	}
	c.Return.Successes, c.Retry.Max, c.Flush.Frequency = true, 0, 100*time.Millisecond
	c.MaxMessageBytes = max(c.MaxMessageBytes, c.Flush.Bytes)
	var messages []*sarama.ProducerMessage
	for line := range strings.Lines(input) {
		fields := strings.Fields(line)
		ms, err := strconv.ParseInt(fields[0], 10, 64)
		if err != nil {
			return err
		}
		m := &sarama.ProducerMessage{Topic: topic, Timestamp: time.UnixMilli(ms), Key: sarama.StringEncoder(fields[1]),
			Headers: []sarama.RecordHeader{{Key: []byte("key"), Value: []byte(fields[1])}}}
		if len(fields) > 2 {
			value, err := base64.StdEncoding.DecodeString(fields[2])
			if err != nil {
				return err
			}
			m.Value = sarama.ByteEncoder(value)
		}
		messages = append(messages, m)
	}
	p, err := sarama.NewSyncProducer([]string{broker}, config)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.SendMessages(messages)
}
