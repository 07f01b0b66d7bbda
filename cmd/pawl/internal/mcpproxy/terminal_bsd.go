//go:build unix && !linux

package mcpproxy

import "golang.org/x/sys/unix"

const getTerminalModes = unix.TIOCGETA
