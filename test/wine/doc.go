// Package wine runs the Windows build of the command under Wine. Only make long runs it, and only if Wine is installed.
package wine
