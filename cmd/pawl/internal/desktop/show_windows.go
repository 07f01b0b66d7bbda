package desktop

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

// toast reads the text from the environment, so that none of it is a part of the script. Windows shows only the
// notifications of a registered program, so the script uses PowerShell's own ID.
const toast = `$ErrorActionPreference = 'Stop'; ` +
	`$manager = [Windows.UI.Notifications.ToastNotificationManager, Windows.UI.Notifications, ContentType = WindowsRuntime]; ` +
	`$xml = $manager::GetTemplateContent([Windows.UI.Notifications.ToastTemplateType]::ToastText02); ` +
	`$xml.SelectSingleNode('//text[@id=1]').InnerText = $env:TOAST_TITLE; ` +
	`$xml.SelectSingleNode('//text[@id=2]').InnerText = $env:TOAST_BODY; ` +
	`$program = '{1AC14E77-02E7-4E5D-B744-2EB1AE5198B7}\WindowsPowerShell\v1.0\powershell.exe'; ` +
	`$manager::CreateToastNotifier($program).Show([Windows.UI.Notifications.ToastNotification]::new($xml))`

// show runs the PowerShell that comes with Windows. A host can have removed PATH and SystemRoot from the environment.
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
