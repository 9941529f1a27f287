package tools_test

import (
	"strings"
)

// recordToolCase is one run of a tool that writes or reads records. It has its own topic, and a group of the same name.
type recordToolCase struct {
	// In the command and the file, NAME is the topic or group, FILE the file, ADDR the broker, and LOCKED its listener
	// with SASL. LOGIN is the value of sasl.jaas.config.
	command       string
	file, input   string
	failsOnlyHere bool     // Kafka's tool has the exit code 0 after its error, and klamm's has 1
	untilCommit   int64    // if not 0, the tool is interrupted when it has committed this offset
	values        []string // the records in the topic before the run; the value "aborted" is in an aborted transaction
}

const (
	producerTool = "console-producer --bootstrap-server ADDR --topic NAME "
	consumerTool = "console-consumer --bootstrap-server ADDR --topic NAME "
	firstTwo     = consumerTool + "--from-beginning --max-messages 2 "
	perfTool     = "producer-perf-test --topic NAME --throughput -1 "
	perfProps    = " --producer-props bootstrap.servers=ADDR "
	wrongLogin   = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" +
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="wrong";`
	deserializer = "org.apache.kafka.common.serialization."
)

var (
	threeValues  = []string{"a", "b", "c"}
	withAborted  = []string{"a", "aborted", "c"}
	compressible = strings.Repeat("x", 2000)
)

// loginOptions returns the properties of a login, each after the option.
func loginOptions(option string) string {
	return strings.ReplaceAll(" @ security.protocol=SASL_PLAINTEXT @ sasl.mechanism=PLAIN @ sasl.jaas.config=LOGIN", "@", option)
}

var recordToolCases = map[string]recordToolCase{
	"write-line-ends":       {command: producerTool, input: "a\r\n\nb\rc\nd"},
	"write-until-bad-line":  {command: producerTool + "--property parse.key=true", input: "a\t1\nb\t2\nbad\nc\t3\n"},
	"write-reader-file":     {command: producerTool + "--reader-config FILE --property key.separator=:", file: "parse.key=TRUE\nkey.separator=-", input: "a-b:1\n"},
	"write-backslash":       {command: producerTool + `--property parse.key=true --property key.separator=\t`, input: "a\tb\\tc\n"},
	"write-ignoring-errors": {command: producerTool + "--reader-config FILE", file: "parse.key=true\nparse.headers=true\nignore.error=true", input: "v\nh\tv\nh:1\tk\tv\n"},
	"write-header-pattern":  {command: producerTool + "--property parse.headers=true --property headers.separator=[;,]", input: "a:1;b:2,c:3,\tv\n"},
	"write-null-marker":     {command: producerTool + "--reader-config FILE", file: "parse.key=true\nparse.headers=true\nnull.marker=N", input: "N\tN\tv\nh:N\tk\tN\nN:1\tk\tv\n"},
	"write-empty-marker":    {command: producerTool + "--property parse.key=true --property null.marker=", input: "k\t\n"},
	"write-equal-separator": {command: producerTool + "--property parse.headers=true --property headers.separator=:", input: "a:1\tv\n"},
	"write-unknown-reader":  {command: producerTool + "--line-reader com.example.Reader", input: "a\n"},
	"write-login":           {command: "console-producer --bootstrap-server LOCKED --topic NAME" + loginOptions("--producer-property"), input: "a\n"},
	"write-demands-tls":     {command: producerTool + "--producer-property security.protocol=SSL --max-block-ms 1000 --sync", input: "a\n"},
	"write-no-broker":       {command: "console-producer --bootstrap-server 127.0.0.1:1 --topic NAME --max-block-ms 1000", input: "a\n", failsOnlyHere: true},
	"write-codec":           {command: producerTool + "--compression-codec", input: compressible},
	"write-codec-property":  {command: producerTool + "--producer-property compression.type=gzip", input: compressible},
	"write-bad-acks":        {command: producerTool + "--producer.config FILE", file: "acks=2", input: "a\n"},
	"write-large":           {command: producerTool + "--producer-property max.request.size=3000000 --timeout 2000", input: "a\n" + strings.Repeat("x", 2_000_000) + "\nb"},
	"write-too-large":       {command: producerTool + "--producer-property max.request.size=1500", input: "a\n" + compressible + "\nb\n", failsOnlyHere: true},
	"write-too-large-sync":  {command: producerTool + "--producer-property max.request.size=1500 --sync", input: "a\n" + compressible + "\nb\n"},
	"write-listener-name":   {command: strings.Replace(producerTool, "ADDR", "PLAINTEXT://ADDR,", 1) + "--request-required-acks 1", input: "a\n"},
	"write-wrong-password":  {command: strings.Replace(producerTool, "ADDR", "LOCKED", 1) + "--producer.config FILE", file: wrongLogin, input: "a\n", failsOnlyHere: true},
	"write-two-topics":      {command: "console-producer --bootstrap-server ADDR --topic other --topic NAME", input: "a\n"},

	"read-group":              {command: firstTwo + "--group NAME", values: threeValues},
	"read-group-property":     {command: firstTwo + "--consumer-property group.id=NAME", values: threeValues},
	"read-group-file":         {command: consumerTool + "--max-messages 2 --consumer.config FILE", file: "group.id=NAME\nauto.offset.reset=earliest ", values: threeValues},
	"read-group-from-end":     {command: consumerTool + "--group NAME", untilCommit: 3, values: threeValues},
	"read-without-commit":     {command: firstTwo + "--group NAME --consumer-property enable.auto.commit=false", values: threeValues},
	"read-mistyped-commit":    {command: firstTwo + "--group NAME --consumer-property enable.auto.commit=no", values: threeValues},
	"read-two-groups":         {command: firstTwo + "--group NAME --consumer.config FILE", file: "group.id=other", values: threeValues},
	"read-group-partition":    {command: firstTwo + "--group NAME --partition 0", values: threeValues},
	"read-committed-file":     {command: firstTwo + "--consumer.config FILE", file: "isolation.level=read_committed", values: withAborted},
	"read-option-over-file":   {command: firstTwo + "--consumer.config FILE --isolation-level read_uncommitted", file: "isolation.level=read_committed", values: withAborted},
	"read-mistyped-isolation": {command: firstTwo + "--isolation-level read_commited", values: withAborted},
	"read-two-starts":         {command: firstTwo + "--consumer-property auto.offset.reset=latest", values: threeValues},
	"read-without-reset":      {command: consumerTool + "--group NAME --consumer-property auto.offset.reset=none", values: threeValues, failsOnlyHere: true},
	"read-offset":             {command: consumerTool + "--partition 0 --offset 1 --max-messages 1", values: threeValues},
	"read-offset-word":        {command: consumerTool + "--partition 0 --offset EARLIEST --max-messages 1", values: threeValues},
	"read-offset-alone":       {command: consumerTool + "--offset 1 --timeout-ms 1", values: threeValues},
	"read-offset-negative":    {command: consumerTool + "--partition 0 --offset -2 --max-messages 1", values: threeValues},
	"read-offset-beginning":   {command: firstTwo + "--partition 0 --offset 1", values: threeValues},
	"read-topic-and-pattern":  {command: firstTwo + "--include NAME", values: threeValues},
	"read-wrong-password":     {command: strings.Replace(firstTwo, "ADDR", "LOCKED", 1) + "--consumer.config FILE", file: wrongLogin, values: threeValues, failsOnlyHere: true},
	"read-past-a-marker":      {command: consumerTool + "--from-beginning --group NAME --isolation-level read_committed", untilCommit: 3, values: []string{"a", "aborted"}},
	"read-login":              {command: strings.Replace(firstTwo, "ADDR", "LOCKED", 1) + loginOptions("--consumer-property"), values: threeValues},
	"read-formatter-file":     {command: firstTwo + "--formatter-config FILE", file: "print.offset=True\nprint.unknown=true\nprint.headers=true\nprint.key=true\nnull.literal=\nline.separator=;", values: threeValues},
	"read-no-fields":          {command: firstTwo + "--property print.value=no", values: threeValues},
	"read-backslash":          {command: firstTwo + `--property print.key=true --property key.separator=\t`, values: threeValues},
	"read-unknown-formatter":  {command: firstTwo + "--group NAME --formatter com.example.Formatter", values: threeValues},
	"read-unknown-decoder":    {command: firstTwo + "--group NAME --value-deserializer com.example.Decoder", values: threeValues},
	"read-longs": {command: firstTwo + "--property print.key=true --key-deserializer " + deserializer + "StringDeserializer --property value.deserializer=" + deserializer + "LongDeserializer",
		values: []string{"\x00\x00\x00\x00\x00\x00\x01\x00", "\xff\xff\xff\xff\xff\xff\xff\xfe"}},
	"read-doubles": {command: consumerTool + "--from-beginning --max-messages 6 --value-deserializer " + deserializer + "DoubleDeserializer",
		values: []string{"\x3f\xf0\x00\x00\x00\x00\x00\x00", "\x41\x63\x12\xd0\x00\x00\x00\x00", "\x3f\x20\x00\x00\x00\x00\x00\x00", "\xff\xf0\x00\x00\x00\x00\x00\x00", "\x80\x00\x00\x00\x00\x00\x00\x00", "\x7f\xf8\x00\x00\x00\x00\x00\x00"}},
	"read-floats":         {command: firstTwo + "--value-deserializer " + deserializer + "FloatDeserializer", values: []string{"\x3d\xcc\xcc\xcd", "\xc2\x28\x00\x00"}},
	"read-bad-number":     {command: firstTwo + "--value-deserializer " + deserializer + "IntegerDeserializer", values: []string{"\xff\xff\xff\xff", "x"}},
	"read-skipped-number": {command: firstTwo + "--skip-message-on-error --value-deserializer " + deserializer + "ShortDeserializer", values: []string{"x", "\xff\x00", "\x00\x01"}},

	"perf-file":         {command: perfTool + "--num-records 1 --payload-file testdata/payload.txt --producer.config FILE", file: "bootstrap.servers=ADDR\ncompression.type=gzip"},
	"perf-login":        {command: perfTool + "--num-records 1 --record-size 100 --producer.config FILE --producer-props bootstrap.servers=LOCKED security.protocol=SASL_PLAINTEXT", file: "sasl.mechanism=PLAIN\nsasl.jaas.config=LOGIN"},
	"perf-small-batch":  {command: perfTool + "--num-records 1 --record-size 2000" + perfProps + "batch.size=1024"},
	"perf-bad-codec":    {command: perfTool + "--num-records 1 --record-size 100" + perfProps + "compression.type=zip"},
	"perf-no-records":   {command: perfTool + "--num-records 0 --record-size 100" + perfProps},
	"perf-fresh-values": {command: perfTool + "--num-records 3 --record-size 100" + perfProps},
}
