//go:build unix && !linux

package terminal

import "golang.org/x/sys/unix"

// Discard drops all unread terminal input, including an unfinished line.
func Discard() error { return unix.IoctlSetPointerInt(unix.Stdin, unix.TIOCFLUSH, unix.TCIFLUSH) }
