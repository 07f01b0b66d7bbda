package program

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode/utf16"
)

// This file quotes arguments for a Windows batch file. They are parsed up to three times: cmd.exe parses its command
// line, parses them again where the file has %*, and the program that the file starts then splits them. Quotation marks
// protect an argument in all three, whereas a caret would last for only the first.

// maxBatchCommandLine is the limit of cmd.exe, in UTF-16 code units.
const maxBatchCommandLine = 8191

var (
	plainArgument = regexp.MustCompile(`^[\pL\pN#$*+./:?@\\_~-]+$`)
	// Programs treat backslashes as escapes only before a quotation mark, including the one that ends the argument.
	escapingBackslashes = regexp.MustCompile(`(\\+)("|$)`)
)

// windowsExtension returns a file's extension as Windows reads it, which ignores case, and final dots and spaces.
func windowsExtension(name string) string {
	return strings.ToLower(path.Ext(strings.TrimRight(name, ". ")))
}

// batchCommandLine returns the command line with which cmd.exe passes args to a script. The error gives an argument's
// position, but not its text, which can be a secret.
func batchCommandLine(script string, args []string) (string, error) {
	const advice = "start the program that the batch file runs, or pass the value in an environment variable"
	words := []string{`"` + script + `"`}
	for i, arg := range args {
		word, err := quoteForBatch(arg)
		if err != nil {
			return "", fmt.Errorf("a batch file can't safely receive argument %d, because %w; %s", i+1, err, advice)
		}
		words = append(words, word)
	}
	// /d skips the AutoRun commands, /v:off keeps ! literal, and /s removes exactly the outer quotation marks.
	line := `cmd.exe /d /e:on /v:off /s /c "` + strings.Join(words, " ") + `"`
	// Variables expand even in quotation marks. An empty substring of %cd% keeps a percent sign from starting one.
	line = strings.ReplaceAll(line, "%", "%%cd:~,%")
	if len(utf16.Encode([]rune(line))) > maxBatchCommandLine {
		return "", fmt.Errorf("a batch file's command line can have only %d characters; %s",
			maxBatchCommandLine, advice)
	}
	return line, nil
}

func quoteForBatch(arg string) (string, error) {
	if plainArgument.MatchString(arg) {
		return arg, nil
	}
	if strings.ContainsFunc(arg, func(r rune) bool { return r < ' ' && r != '\t' }) {
		return "", errors.New("it has a line break or another control character")
	}
	// cmd.exe has no escape for a quotation mark, so it reads the text between two inner ones as unquoted.
	parts := strings.Split(arg, `"`)
	if len(parts)%2 == 0 {
		return "", errors.New("it has an unpaired quotation mark")
	}
	for i := 1; i < len(parts); i += 2 {
		if strings.ContainsAny(parts[i], "&|<>^()") {
			return "", errors.New("it has one of & | < > ^ ( ) between its own quotation marks")
		}
	}
	arg = escapingBackslashes.ReplaceAllString(arg, "$1$1$2")
	return `"` + strings.ReplaceAll(arg, `"`, `\"`) + `"`, nil
}
