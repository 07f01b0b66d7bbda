package webhook

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
)

// serveTeams is a flow with the trigger "When a Teams webhook request is received", which posts the request's card. The
// trigger responds with 202 before the flow runs, so a card that the flow can't post is lost without an error.
func (c *channel) serveTeams(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || r.Method != http.MethodPost || r.Header.Get("Authorization") != "" || !json.Valid(body) {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusAccepted)
	const maxMessageBytes = 28_000
	if text, ok := readCard(body); ok && len(body) <= maxMessageBytes {
		c.posts = append(c.posts, text)
	}
}

// readCard returns a card's text, with code in backticks, and everything that Teams would interpret in angle brackets.
// It follows these pages:
//
//	https://learn.microsoft.com/en-us/connectors/teams/
//	https://learn.microsoft.com/en-us/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using
//	https://learn.microsoft.com/en-us/adaptive-cards/authoring-cards/text-features
func readCard(body []byte) (text string, ok bool) {
	type element struct {
		Type, Text, FontType, URL string
		Inlines, Actions          []element
	}
	var message struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     struct {
				Type, Version string
				Body          []element
			}
		}
	}
	if json.Unmarshal(body, &message) != nil || message.Type != "message" || len(message.Attachments) != 1 {
		return "", false
	}
	card := message.Attachments[0]
	if card.ContentType != "application/vnd.microsoft.card.adaptive" || card.Content.Type != "AdaptiveCard" {
		return "", false
	}
	interpreted := regexp.MustCompile(`\{\{(DATE|TIME)\(.*?\)\}\}|<at>.*?</at>|https?://\S+`)
	var lines []string
	for _, e := range card.Content.Body {
		line := ""
		switch e.Type {
		case "RichTextBlock": // unlike a TextBlock, it has no Markdown
			for _, run := range e.Inlines {
				quote := map[string]string{"Monospace": "`"}[run.FontType]
				line += quote + interpreted.ReplaceAllString(run.Text, "<interpreted>") + quote
			}
		case "ActionSet":
			line = "<" + e.Actions[0].Type + " " + e.Actions[0].URL + ">"
		default:
			line = "<interpreted>"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n"), card.Content.Version != ""
}

func TestTeams_PostsACard(t *testing.T) {
	withChatFixture(t, func(m *chatFixture) {
		m.channel.teams = true
		m.start(m.store)
		id := m.ask("t-1")
		m.wantPosts(time.Minute, exactly("`alice` asks for approval of `t-1` (`deploy`), and wrote: `parcel lost`. "+
			"It has 0 of 2 approvals, and expires in 20 minutes, at 2000-01-01 00:20 UTC.\n"+
			"`pawl approve "+id+"`\n<Action.OpenUrl "+consoleURL+"/requests/"+id+">"))
		if posts := len(m.channel.requests); posts != 1 {
			t.Errorf("the status 202 was followed by %d more posts", posts-1)
		}
	})
}

func TestTeams_UserTextStaysText(t *testing.T) {
	const hostile = "**a** [b](https://evil.example) <at>Everyone</at> {{DATE(2017-02-14T06:00:00Z)}} `c` @{body()}"
	withChatFixture(t, func(m *chatFixture) {
		m.channel.teams = true
		m.start(m.store)
		m.askAs("{{TIME(2017-02-14)}}", "t-1", hostile)
		post := m.wantPosts(time.Minute, `\*\*a\*\*`)[0]
		if strings.Contains(post, "<interpreted>") || strings.Count(post, "<Action.OpenUrl") != 1 {
			t.Errorf("Teams interprets user text: %s", post)
		}
	})
}

func TestTeams_LongestMessagesFitTheSizeLimit(t *testing.T) {
	for _, count := range []int{maxShownInFull, 100} {
		withChatFixture(t, func(m *chatFixture) {
			m.channel.teams = true
			for n := range count {
				wide := strings.Repeat("𝔘", 59) + string(rune('𝔞'+n))
				m.askAs(wide, wide, strings.Repeat("𝔘", 250))
			}
			m.start(m.store)
			m.wantPosts(time.Minute, "asks for approval")
		})
	}
}
