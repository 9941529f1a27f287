package kafkatool

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

var deleteRecordsTool = tool{name: "kafka-delete-records.sh", does: "delete records of partitions up to an offset", check: checkDeleteRecordsOptions, run: deleteRecords, options: []option{
	bootstrapOption, configOption, {name: "offset-json-file", arg: "file", help: `REQUIRED: {"partitions": [{"topic": "t", "partition": 0, "offset": 7}], "version": 1}`},
}}

func checkDeleteRecordsOptions(a *arguments) error {
	return a.require("offset-json-file")
}

func deleteRecords(c *call) error {
	in, err := readPlan(c.value("offset-json-file"), "offset")
	if err != nil {
		return err
	}
	var offsets kadm.Offsets
	for _, p := range in.Partitions {
		offsets.AddOffset(p.Topic, p.Partition, p.Offset, -1)
	}
	c.printf("Executing records delete operation\n")
	resp, err := c.adm.DeleteRecords(c, offsets)
	if err != nil && len(resp) == 0 {
		return err
	}
	for _, r := range resp.Sorted() {
		var ke *kerr.Error
		if errors.As(r.Err, &ke) {
			c.logged("ERROR", "org.apache.kafka.clients.admin.internals.DeleteRecordsHandler",
				"[AdminClient clientId=adminclient-1] DeleteRecords request for topic partition %s-%d failed due to an unexpected error %s", r.Topic, r.Partition, ke.Message)
		}
	}
	c.printf("Records delete operation completed:\n")
	for _, p := range offsets.Sorted() {
		if r, answered := resp.Lookup(p.Topic, p.Partition); !answered || r.Err != nil {
			c.printf("partition: %s-%d\terror: %s\n", p.Topic, p.Partition, exception(cmp.Or(r.Err, err, errNoAnswer), ""))
		} else {
			c.printf("partition: %s-%d\tlow_watermark: %d\n", r.Topic, r.Partition, r.LowWatermark)
		}
	}
	if err != nil {
		return exit(1)
	}
	return nil
}
