package webhook

import (
	"encoding/json"
	"strings"
)

// A paragraph is one part of a chat message.
type paragraph struct {
	text    string // backticks enclose code, which is where all untrusted text is; see sanitizeText
	actions []chatAction
}

// A chatAction is a command that the reader can paste, and the console's page for the same purpose, which can be "".
type chatAction struct{ command, link string }

// encodeSlackMessage returns the body for an incoming webhook of Slack or Mattermost.
func encodeSlackMessage(paragraphs []paragraph) ([]byte, error) {
	var parts []string
	for _, p := range paragraphs {
		lines := []string{p.text}
		for _, a := range p.actions {
			lines = append(lines, strings.TrimSpace("`"+a.command+"` "+a.link))
		}
		parts = append(parts, strings.Join(lines, "\n"))
	}
	return json.Marshal(map[string]any{"text": strings.Join(parts, "\n\n"), "unfurl_links": false})
}

type cardElement map[string]any

// encodeTeamsMessage returns the body for a webhook of the Workflows app in Microsoft Teams: a message with one
// Adaptive Card. The card has only RichTextBlocks, because a TextBlock would interpret Markdown.
func encodeTeamsMessage(paragraphs []paragraph) ([]byte, error) {
	var body []cardElement
	for i, p := range paragraphs {
		var runs []cardElement
		for n, text := range strings.Split(p.text, "`") {
			if text != "" {
				runs = append(runs, textRun(text, n%2 == 1))
			}
		}
		body = append(body, cardElement{"type": "RichTextBlock", "inlines": runs, "separator": i > 0})
		for _, a := range p.actions {
			command := []cardElement{textRun(a.command, true)}
			body = append(body, cardElement{"type": "RichTextBlock", "inlines": command})
			if a.link != "" {
				open := cardElement{"type": "Action.OpenUrl", "title": "Open", "url": a.link}
				body = append(body, cardElement{"type": "ActionSet", "actions": []cardElement{open}})
			}
		}
	}
	card := cardElement{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
		"type":    "AdaptiveCard",
		"version": "1.2",
		"body":    body,
		"msteams": cardElement{"width": "Full"},
	}
	attachment := cardElement{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"contentUrl":  nil,
		"content":     card,
	}
	return json.Marshal(cardElement{"type": "message", "attachments": []cardElement{attachment}})
}

func textRun(text string, isCode bool) cardElement {
	// A card evaluates functions such as {{DATE(…)}}, even in a TextRun.
	run := cardElement{"type": "TextRun", "text": strings.ReplaceAll(text, "{", "｛")}
	if isCode {
		run["fontType"] = "Monospace"
	}
	return run
}
