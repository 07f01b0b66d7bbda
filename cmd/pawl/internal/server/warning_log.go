package server

import (
	"log/slog"
	"slices"
	"sync"
)

// A warningLog remembers the warnings since startup or the last SIGHUP. It is safe for concurrent use.
type warningLog struct {
	mu       sync.Mutex
	warnings []string
}

// add records a warning, and reports whether it is new.
func (l *warningLog) add(warning string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.warnings, warning) {
		return false
	}
	l.warnings = append(l.warnings, warning)
	return true
}

func (l *warningLog) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.warnings)
}

func (l *warningLog) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.warnings = nil
}

// warn logs the warnings that haven't been logged yet. Otherwise, the periodic reload would repeat them every minute.
// A process that only checks a configuration logs nothing, because its caller reports the warnings.
func (p *process) warn(warnings ...string) {
	for _, w := range warnings {
		if p.warnings.add(w) && !p.checkOnly {
			slog.Warn("pawl: check the configuration", "warning", w)
		}
	}
}
