// Package wine runs the Windows build of the command under Wine. Only make long runs it, and only if Wine is installed.
//
// It runs the demo, pawl run, and pawl mcp. Wine 8 also needs MinGW's gcc. Without Wine, other packages test only the
// quoting of arguments and the variables, as pure functions.
package wine
