package desktop

import (
	"context"
	"os/exec"
)

// show passes the text as arguments, so that none of it is a part of the script.
func show(ctx context.Context, title, body string) error {
	return exec.CommandContext(ctx, "/usr/bin/osascript",
		"-e", "on run argv",
		"-e", "display notification (item 2 of argv) with title (item 1 of argv)",
		"-e", "end run",
		title, body).Run()
}
