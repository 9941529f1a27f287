package ops

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

var newYear = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func TestATimeInAnotherUnitIsRefusedWithTheRightValue(t *testing.T) {
	for text, unit := range map[string]string{
		fmt.Sprint(newYear.Unix()):            "seconds",
		fmt.Sprint(newYear.Unix(), ".000000"): "seconds",
		fmt.Sprint(newYear.UnixMicro()):       "microseconds",
		fmt.Sprint(newYear.UnixNano()):        "nanoseconds",
	} {
		_, err := ParseTime(text, newYear.Add(time.Hour))
		e, _ := errors.AsType[*Error](err)
		next := fmt.Sprintf("For 2027-01-01 12:00:00 UTC, write %d.", newYear.UnixMilli())
		if !errors.Is(err, ErrImplausible) || !strings.Contains(e.Text, "looks like "+unit) || e.Next != next {
			t.Errorf("%s: %+v", text, e)
		}
	}
}

func TestTimesThatNobodyMeansAreRefused(t *testing.T) {
	for _, text := range []string{"9223372036854775807", "999999999999999", "0001-01-01T00:00:00Z", "0226-12-17"} {
		if got, err := ParseTime(text, newYear); !errors.Is(err, ErrImplausible) {
			t.Errorf("%s is %v, %v", text, got, err)
		}
	}
	for text, isRefused := range map[string]bool{"2027-01-02 23:59 -12:00": false, "2027-12-17": true, "2072-01-01": true} {
		at, err := ParseTime(text, newYear) // records can have such timestamps
		if err != nil || (CheckPast(at, newYear) != nil) != isRefused {
			t.Errorf("%s: %v, %v", text, err, CheckPast(at, newYear))
		}
	}
}

func TestTimesAsProgramsPrintThem(t *testing.T) {
	for _, text := range []string{"2027-01-01 13:00:00+01:00", "2027-01-01 13:00:00+01", "2027-01-01 13:00:00.000000+01:00",
		"2027-01-01 13:00+0100", "2027-01-01 12:00:00Z", "2027-01-01 13:00:00 +0100", fmt.Sprint(newYear.UnixMilli()),
		ZonedTime(newYear)} {
		if got, err := ParseTime(text, newYear.In(time.FixedZone("", -5*60*60))); err != nil || !got.Equal(newYear) {
			t.Errorf("%s is %v, %v", text, got, err)
		}
	}
}

func TestAnOffsetOfALongLogIsNoTime(t *testing.T) {
	seconds := newYear.Unix()
	for end, isRefused := range map[int64]bool{0: true, 5_000_000: true, seconds - 1000: false, 2 * seconds: false} {
		if err := CheckNoTime(seconds, end, newYear); (err != nil) != isRefused {
			t.Errorf("end %d: %v", end, err)
		}
	}
}
