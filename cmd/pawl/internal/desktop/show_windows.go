package desktop

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

// toast is a PowerShell script that displays a notification. It reads the text from the environment to prevent script
// injection. Windows shows notifications only for registered applications, so the script uses PowerShell's own ID.
const toast = `$ErrorActionPreference = 'Stop'; ` +
	`$manager = [Windows.UI.Notifications.ToastNotificationManager, Windows.UI.Notifications, ` +
	`ContentType = WindowsRuntime]; ` +
	`$xml = $manager::GetTemplateContent([Windows.UI.Notifications.ToastTemplateType]::ToastText02); ` +
	`$xml.SelectSingleNode('//text[@id=1]').InnerText = $env:TOAST_TITLE; ` +
	`$xml.SelectSingleNode('//text[@id=2]').InnerText = $env:TOAST_BODY; ` +
	`$program = '{1AC14E77-02E7-4E5D-B744-2EB1AE5198B7}\WindowsPowerShell\v1.0\powershell.exe'; ` +
	`$manager::CreateToastNotifier($program).Show([Windows.UI.Notifications.ToastNotification]::new($xml))`

// show runs toast in Windows PowerShell. It doesn't rely on PATH or SystemRoot, which an MCP host may have removed.
func show(ctx context.Context, title, body string) error {
	root, err := windows.GetSystemWindowsDirectory()
	if err != nil {
		return err
	}
	program := filepath.Join(root, `System32\WindowsPowerShell\v1.0\powershell.exe`)
	c := exec.CommandContext(ctx, program, "-NoProfile", "-NonInteractive", "-Command", toast)
	c.Env = append(os.Environ(), "SystemRoot="+root, "TOAST_TITLE="+title, "TOAST_BODY="+body)
	c.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
	return c.Run()
}
