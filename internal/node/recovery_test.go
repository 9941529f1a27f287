package node

import (
	"reflect"
	"testing"
)

// A nil function answers as if no accident had happened, so one that the binary left out would lose records in silence.
func TestRecoveryAnswersAllThatTheBrokerAsks(t *testing.T) {
	b := &service{storage: &storage{member: &member{state: &state{entrance: &entrance{base: &base{}}}}}}
	for _, asked := range []any{b.registrationRecovery(), b.replicaRecovery(), b.groupRecovery(), b.transactionRecovery(),
		b.topicRecovery(), b.settingRecovery()} {
		for field, answer := range reflect.ValueOf(asked).Fields() {
			if answer.IsNil() {
				t.Errorf("%T.%s is not set", asked, field.Name)
			}
		}
	}
}
