package console

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// idPlaceholder stands for the ID of a request or grant in Options.Links. It can't collide with a field of the details,
// because readable.FormatName quotes names that contain a $.
const idPlaceholder = "{$id}"

// fixedOrigin matches a pattern whose scheme and host end before its first placeholder.
var fixedOrigin = regexp.MustCompile(`^https?://[^/?#{}\\@]+(?:[/?#]|$)`)

// checkLink returns ErrMisconfigured unless pattern is an HTTP or HTTPS URL with a fixed host. Requesters control the
// placeholders' values, and must not be able to send an approver to another site.
func checkLink(kind, pattern string) error {
	example := placeholder.ReplaceAllString(pattern, "x")
	u, err := url.Parse(example)
	if err != nil || u.Hostname() == "" || !fixedOrigin.MatchString(pattern) || strings.ContainsAny(example, "{}") {
		return misconfigured("the link for the kind %q must have the form https://tickets.example/browse/%s, "+
			"with placeholders only after the host", kind, idPlaceholder)
	}
	return nil
}

// A ticketLink is a link from an action to its page in an external system.
type ticketLink struct{ URL, Host string }

// findTicket returns the link for a request, an operation, or a grant that the user has read, or nil. A correction has
// the same link as the first revision.
func (v *pageContext) findTicket(operationID, name string, i driver.Intent) (*ticketLink, error) {
	if !strings.Contains(v.console.options.Links[i.Kind], idPlaceholder) {
		return v.expandTicket(name, i), nil
	}
	id, err := v.session.WithoutRevision(v.ctx, operationID, name)
	if err != nil {
		return nil, err
	}
	return v.expandTicket(id, i), nil
}

// expandTicket expands the link template for an action's kind. It returns nil if there is no template, or if the value
// for a placeholder is missing or unsafe.
func (v *pageContext) expandTicket(id string, i driver.Intent) *ticketLink {
	pattern := v.console.options.Links[i.Kind]
	fields := flattenDetails(i.Details)
	complete := pattern != ""
	link := placeholder.ReplaceAllStringFunc(pattern, func(name string) string {
		value := id
		if name != idPlaceholder {
			f, _ := findField(fields, strings.Trim(name, "{}"))
			value = f.Value
			complete = complete && (f.Type == "" || f.Type == "number")
		}
		// Prevent path traversal. Browsers resolve dot segments even if they are escaped, and some servers resolve them
		// after an escaped slash.
		if strings.Trim(value, ".") == "" || strings.Contains(value, "..") || len(value) > maxFilterBytes {
			complete = false
		}
		return strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	})
	u, err := url.Parse(link)
	if err != nil || !complete {
		return nil
	}
	return &ticketLink{URL: link, Host: u.Host}
}
