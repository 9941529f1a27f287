package kafkatool

import (
	"cmp"
	"fmt"
	"io"
	"os"
)

// releaseVariable chooses the release of Kafka whose texts the tools print.
const releaseVariable = "KLAMM_KAFKA_TOOLS"

// checkRelease returns an error if releaseVariable names an unknown release.
func checkRelease() error {
	if release := cmp.Or(os.Getenv(releaseVariable), "3.9"); release != "3.9" && release != "4.1" {
		return fmt.Errorf("%s=%s: klamm has the texts of Kafka 3.9 and 4.1; set one of these", releaseVariable, release)
	}
	return nil
}

func likeKafka4() bool { return os.Getenv(releaseVariable) == "4.1" }

// byRelease returns the text of Kafka 3.9 or that of Kafka 4.1.
func byRelease(kafka3, kafka4 string) string {
	if likeKafka4() {
		return kafka4
	}
	return kafka3
}

// keepsMistakes reports whether to repeat the mistakes in the output of Kafka 3.9, such as missing line ends. Scripts
// may depend on them. People at a terminal get the corrected text of Kafka 4.
func keepsMistakes(stdout io.Writer) bool { return !likeKafka4() && !isTerminal(stdout) }
