package storekit

// PartialError is the error of a multi-step call that failed after some steps had taken effect. It has the class of
// Err.
type PartialError struct {
	Done string // what was changed, such as "the grants are rejected"
	Err  error
}

// Error implements error.
func (p PartialError) Error() string { return p.Done + "; after that, this failed: " + p.Err.Error() }

// Unwrap returns Err.
func (p PartialError) Unwrap() error { return p.Err }

// WrapPartial wraps err in a [PartialError], where done describes the completed steps. It returns nil if err is nil.
func WrapPartial(done string, err error) error {
	if err == nil {
		return nil
	}
	return PartialError{Done: done, Err: err}
}
