// Package queue is a stand-in for a job queue, such as River. A job's error tells the queue what to do next.
package queue

import (
	"errors"
	"fmt"
	"time"
)

// Errors that a queue recognizes.
var (
	ErrSnoozed  = errors.New("the job is snoozed")
	ErrCanceled = errors.New("the job is canceled")
)

// JobSnooze runs the job again after a delay, without counting a failed attempt.
func JobSnooze(delay time.Duration) error { return fmt.Errorf("%w for %v", ErrSnoozed, delay) }

// JobCancel ends the job without a retry.
func JobCancel(cause error) error { return fmt.Errorf("%w: %w", ErrCanceled, cause) }
