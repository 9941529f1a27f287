package console

import (
	"fmt"
	"strings"
	"time"

	"klamm/internal/tools/change"
)

// levelLasts is the time after which a broker ends a log level that the console has changed.
const levelLasts = 10 * time.Minute

func logLevelForm(r *request, f *form) planner {
	id, err := r.brokerID()
	f.Title, f.Back = fmt.Sprint("Change a log level of broker ", id), fmt.Sprint("/brokers/", id)
	logger := f.add(field{Name: "logger", Label: "Logger", IsRequired: true})
	level := f.add(field{Name: "level", Label: "Level", Kind: choiceField, Options: options("DEBUG", "TRACE", "INFO", "WARN")})
	return func(r *request) (*change.Plan, error) {
		if err != nil {
			return nil, err
		}
		return change.SetLogLevel(r, r.client, id, logger.text(), strings.ToUpper(level.text()), levelLasts)
	}
}
