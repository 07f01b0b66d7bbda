package config

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/spelling"
)

var (
	comment = regexp.MustCompile(`(^|\s)#.*`)
	// In YAML, "listen:a" is one word. The second colon of "listen: a:1" and that of a URL don't match.
	tightColon   = regexp.MustCompile(`(?:^|[{,])\s*([a-z][\w.-]*):(?:[^\s/]|/[^/])\S*`)
	list         = regexp.MustCompile(`\[.*?\]`)
	backslash    = regexp.MustCompile(`: "[^"\\]*\\[^"\\]`)
	leadingZeros = regexp.MustCompile(`^0+(\d+)$`)
)

// flaws names the characters that YAML doesn't read as people expect. The library's errors don't name them, and can
// have the wrong line. Some are valid in a value, so flaws only explains a file that can't be used.
func flaws(text string) (found []string) {
	for i, line := range strings.Split(text, "\n") {
		if flaw := flawOf(strings.TrimSuffix(line, "\r")); flaw != "" {
			found = append(found, at(i+1)+flaw)
		}
	}
	return found
}

func flawOf(line string) string {
	if !utf8.ValidString(line) {
		return "the text isn't UTF-8, but perhaps Latin-1 or Windows-1252; save the file as UTF-8"
	}
	if indentation := strings.TrimSuffix(line, strings.TrimLeft(line, " \t")); strings.Contains(indentation, "\t") {
		return "the line is indented with a tab; use spaces"
	}
	if strings.HasPrefix(strings.TrimSpace(line), "```") {
		return "the line is a code fence of Markdown; delete it"
	}
	line = comment.ReplaceAllString(line, "")
	for _, r := range line {
		if r > unicode.MaxASCII && spelling.Stray(string(r)) != "" {
			return "the line has " + spelling.Describe(r) + "; use only ordinary spaces and straight quotes"
		}
	}
	for _, match := range tightColon.FindAllStringSubmatch(list.ReplaceAllString(line, "[]"), -1) {
		if !strings.HasSuffix(match[0], ":") || strings.Contains(match[0], ":{") { // otherwise, it is a key such as pawl:issue
			return "write a space after the colon of " + match[1]
		}
	}
	if backslash.MatchString(line) {
		return "a backslash in double quotes starts an escape; separate folders with /, also on Windows"
	}
	return ""
}

// noteStray warns about a name or a value that has a character at its end that people don't see or mean.
func (c *Config) noteStray(n *yaml.Node, name string) {
	if stray := spelling.Stray(n.Value); stray != "" {
		c.warnings = append(c.warnings, at(n.Line)+name+" has "+stray+", which counts as a part of it")
	}
}

// noteNumber warns about a number that may not mean what it looks like.
func (c *Config) noteNumber(n *yaml.Node, name string) {
	written := n.Value
	if leadingZeros.MatchString(written) && n.Style == 0 { // the library would read it as octal
		n.Value, n.Tag = leadingZeros.ReplaceAllString(written, "$1"), "!!int"
	}
	var number uint
	switch err := n.Load(&number); {
	case err != nil:
	case number == 0 && name == "requests_per_second":
		c.warnings = append(c.warnings, at(n.Line)+name+" is 0, which means the default of 1000; to block a credential, delete it")
	case fmt.Sprint(number) != written:
		c.warnings = append(c.warnings, fmt.Sprintf("%s%s is %s, which Pawl reads as %d; write only digits, without a leading zero", at(n.Line), name, written, number))
	}
}
