package secret

import (
	"regexp"
	"strings"
)

const mask = "xxxxx"

var (
	schemePrefix = regexp.MustCompile(`^[^/@=]*://`)
	// A URL that was mistaken for a path has only one slash.
	passwordInUser   = regexp.MustCompile(`(\w:/+[^\s:/]*:)\S*@`)
	passwordInOption = regexp.MustCompile(`(?i)([?&;\s]\w*password=)[^\s&"]+`)
)

// RedactURL returns a URL for a message, without its user, password, and options. It doesn't parse the URL, because
// errors are often about an invalid one, such as a connection string, or a URL with an unescaped password.
func RedactURL(url string) string {
	scheme := schemePrefix.FindString(url)
	rest, options, hasOptions := strings.Cut(url[len(scheme):], "=")
	if strings.Contains(options, "@") { // either character can be part of a password
		return scheme + mask
	}
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		rest = mask + rest[at:]
	}
	if hasOptions {
		rest += "=" + mask
	}
	return scheme + rest
}

// MaskURLPasswords masks the passwords of the URLs in a message. It is for messages that quote an argument that wasn't
// meant to be a URL. For a value that is, use [RedactURL].
func MaskURLPasswords(message string) string {
	message = passwordInOption.ReplaceAllString(message, "${1}"+mask)
	return passwordInUser.ReplaceAllString(message, "${1}"+mask+"@")
}
