package rules

// Partial is the error of a multi-step call that failed after some steps had taken effect. It has the class of Err.
type Partial struct {
	Done string // what was changed, such as "the grants are rejected"
	Err  error
}

// Error implements error.
func (p Partial) Error() string { return p.Done + "; after that, this failed: " + p.Err.Error() }

// Unwrap returns Err.
func (p Partial) Unwrap() error { return p.Err }

// After wraps err in a [Partial], where done describes the completed steps. It returns nil if err is nil.
func After(done string, err error) error {
	if err == nil {
		return nil
	}
	return Partial{Done: done, Err: err}
}
