package console

import (
	"fmt"
	"html/template"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// zoneCookie stores the user's time zone. console.js sets it, or setZone does if JavaScript is disabled.
const zoneCookie = "pawl-zone"

var zoneName = regexp.MustCompile(`^[A-Z][\w/+-]{1,63}$`)

func readZone(r *http.Request) *time.Location {
	if cookie, err := r.Cookie(zoneCookie); err == nil {
		if zone, ok := loadZone(cookie.Value); ok {
			return zone
		}
	}
	return time.UTC
}

func loadZone(name string) (*time.Location, bool) {
	if !zoneName.MatchString(name) || name == "Local" {
		return nil, false
	}
	zone, err := time.LoadLocation(name)
	return zone, err == nil
}

func setZone(v *pageContext) error {
	zone, ok := loadZone(strings.ReplaceAll(v.Value("zone"), " ", "_"))
	if !ok {
		return errInvalid("this time zone is unknown; use a name such as Europe/Berlin or America/New_York")
	}
	http.SetCookie(v.w, &http.Cookie{
		Name: zoneCookie, Value: zone.String(), Path: v.console.prefix,
		MaxAge: 365 * 24 * 3600, SameSite: http.SameSiteLaxMode,
	})
	return v.redirect(sanitizeRedirect(v.Value("next")))
}

const fullTime = "2 Jan 2006, 15:04:05 MST"

// When returns a <time> element with the date and time in the user's zone.
func (v *pageContext) When(t time.Time) template.HTML {
	return v.timeTag(t, t.In(v.Zone).Format(fullTime))
}

// Date is like When, but short enough for a table. It has the year instead of the time if that isn't the current one.
func (v *pageContext) Date(t time.Time) template.HTML {
	if t.In(v.Zone).Year() != v.Now.In(v.Zone).Year() {
		return v.timeTag(t, t.In(v.Zone).Format("2 Jan 2006"))
	}
	return v.timeTag(t, t.In(v.Zone).Format("2 Jan, 15:04"))
}

// Clock returns a <time> element with only the time of day.
func (v *pageContext) Clock(t time.Time) template.HTML {
	return v.timeTag(t, t.In(v.Zone).Format(time.TimeOnly))
}

// Left returns a <time> element with the time remaining until t.
func (v *pageContext) Left(t time.Time) template.HTML {
	return v.timeTag(t, formatRoughDuration(t.Sub(v.Now)))
}

// Ago returns a <time> element with the time elapsed since t.
func (v *pageContext) Ago(t time.Time) template.HTML {
	if v.Now.Sub(t) < time.Minute {
		return v.timeTag(t, "just now")
	}
	return v.timeTag(t, formatRoughDuration(v.Now.Sub(t))+" ago")
}

func (v *pageContext) timeTag(t time.Time, shown string) template.HTML {
	return template.HTML(fmt.Sprintf(`<time datetime="%s" title="%s">%s</time>`,
		t.UTC().Format(time.RFC3339), t.In(v.Zone).Format(fullTime), shown))
}

// formatRoughDuration rounds d down, so that an auto-refreshing page changes less often.
func formatRoughDuration(d time.Duration) string {
	if d >= 2*time.Hour {
		d = d.Truncate(time.Hour)
	}
	return formatDuration(max(d, time.Second).Truncate(time.Second))
}

func formatDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d/time.Millisecond)
	case d < time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return strings.TrimSuffix(fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute), " 0 min")
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}
