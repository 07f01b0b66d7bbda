package pawl

import (
	"encoding/json"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// Outcome is the outcome of a call. The zero value is unknown.
type Outcome struct{ sealedOutcome }

type sealedOutcome = core.Sealed[rules.Outcome]

// Succeeded says that the action happened. Text and bytes are stored as they are, and anything else as
// JSON. A result over 64 KiB is replaced by its size and hash.
func Succeeded(result any) Outcome {
	out := rules.Outcome{Type: rules.OutcomeSucceeded}
	switch r := result.(type) {
	case nil:
	case string:
		out.Result = []byte(r)
	case []byte:
		out.Result = append([]byte{}, r...)
	default:
		var err error
		if out.Result, err = json.Marshal(r); err != nil {
			out.Result = []byte("the result can't be written as JSON") // the action happened all the same
		}
	}
	return Outcome{core.Seal(out)}
}

// Failed says that the provider confirmed that nothing happened and nothing will.
func Failed(reason string) Outcome {
	return Outcome{core.Seal(rules.Outcome{Type: rules.OutcomeFailed, Reason: reason})}
}

// NotSent says that this call did nothing, and can be made again. Either no connection was opened, or the provider
// turned the call away with a response that it documents as "not processed", such as many providers' 429. NotSent says
// nothing about an earlier call. The gate tries again after a second, and then at growing intervals of up to 30 seconds.
//
// A refused connection or a 429 proves that only if the client never repeats a request. With an Idempotency-Key
// header, net/http does, unless the request's GetBody is nil.
func NotSent(reason string) Outcome {
	return Outcome{core.Seal(rules.Outcome{Type: rules.OutcomeNotSent, Reason: reason})}
}

// Absent says, in Find, that the provider answered and has no such call.
func Absent() Outcome { return Outcome{core.Seal(rules.Outcome{Type: rules.OutcomeAbsent})} }
