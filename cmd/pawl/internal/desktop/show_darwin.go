package desktop

import (
	"context"
	"os/exec"
)

// show displays a notification with AppleScript. It passes the text as arguments to prevent script injection.
func show(ctx context.Context, title, body string) error {
	return exec.CommandContext(ctx, "/usr/bin/osascript",
		"-e", "on run argv",
		"-e", "display notification (item 2 of argv) with title (item 1 of argv)",
		"-e", "end run",
		title, body).Run()
}
