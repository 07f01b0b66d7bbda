package requester

// A Status is the status of an approval request whose action hasn't started. It implements error, so that errors.Is
// matches it in addition to an error's class.
type Status string

// The statuses, which package approvals exports and describes.
const (
	ErrWaiting        Status = "the request waits for approval"
	ErrDenied         Status = "the request was denied"
	ErrWithdrawn      Status = "the request was withdrawn"
	ErrRequestExpired Status = "the request has expired"
)

// Error describes the status.
func (s Status) Error() string { return string(s) }

// A statusError adds a Status to an error, and keeps its text, class, and reason.
type statusError struct {
	error
	status Status
}

func (e statusError) Unwrap() []error { return []error{e.error, e.status} }

func withStatus(err error, status Status) error { return statusError{error: err, status: status} }
