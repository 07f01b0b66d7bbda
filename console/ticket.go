package console

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// ownID is the placeholder for the ID of a request or grant. No field has this name, because a name with a $ is quoted.
const ownID = "{$id}"

// fixedOrigin matches a pattern whose scheme and host end before its first placeholder.
var fixedOrigin = regexp.MustCompile(`^https?://[^/?#{}\\@]+(?:[/?#]|$)`)

// checkLink returns ErrMisconfigured if an asker's text could choose where a link leads.
func checkLink(kind, pattern string) error {
	example := placeholder.ReplaceAllString(pattern, "x")
	u, err := url.Parse(example)
	if err != nil || u.Hostname() == "" || !fixedOrigin.MatchString(pattern) || strings.ContainsAny(example, "{}") {
		return misconfigured("the link for the kind %q must be like https://tickets.example/browse/%s, "+
			"with placeholders only after the host", kind, ownID)
	}
	return nil
}

// ticket is the link from an action to the page of another system.
type ticket struct{ URL, Host string }

// Ticket returns nil if the kind has no link, or if the action has no usable value for one of its placeholders.
func (v *visit) Ticket(id string, i driver.Intent) *ticket {
	pattern := v.c.options.Links[i.Kind]
	fields := fieldsOf(i.Details)
	complete := pattern != ""
	link := placeholder.ReplaceAllStringFunc(pattern, func(name string) string {
		value := id
		if name != ownID {
			f, _ := find(fields, strings.Trim(name, "{}"))
			value = f.Value
			complete = complete && (f.Type == "" || f.Type == "number")
		}
		// Browsers resolve dots even if they are escaped, and some servers do after an escaped slash.
		if strings.Trim(value, ".") == "" || strings.Contains(value, "..") || len(value) > longestSearch {
			complete = false
		}
		return strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	})
	u, err := url.Parse(link)
	if err != nil || !complete {
		return nil
	}
	return &ticket{URL: link, Host: u.Host}
}
