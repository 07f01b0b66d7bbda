package webhook

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file has the texts for Slack and Mattermost. They never have details, so that a person reads a request where it is answered.

// These limits keep a message below the 4,000 characters that Slack recommends.
const (
	mostInFull    = 3 // more notices become a summary
	mostInSummary = 5
	longestName   = 60
	longestReason = 300
)

// topic is what a summary counts. The most urgent comes first.
type topic int

const (
	topicDuplicate topic = iota
	topicNeedsPerson
	topicExpiring
	topicWaiting
	topicFailed
	topicExpired
	topicAnswered
	topicSettled
	topics
)

func (m message) topic() topic {
	switch {
	case m.event == driver.EventDuplicateSuspected:
		return topicDuplicate
	case m.event == driver.EventWaiting:
		return topicNeedsPerson
	case m.event == driver.EventSettled && m.data.Status == driver.Failed.String():
		return topicFailed
	case m.event == driver.EventSettled:
		return topicSettled
	case m.event == driver.EventRequestExpiring:
		return topicExpiring
	case m.data.Status == rules.RequestWaiting:
		return topicWaiting
	case m.data.Status == rules.RequestExpired:
		return topicExpired
	}
	return topicAnswered
}

func (t topic) count(n int) string {
	words := [topics][2]string{
		topicDuplicate:   {"operation may have happened twice", "operations may have happened twice"},
		topicNeedsPerson: {"operation needs a person", "operations need a person"},
		topicExpiring:    {"request expires soon", "requests expire soon"},
		topicWaiting:     {"request waits for an answer", "requests wait for an answer"},
		topicFailed:      {"operation has failed", "operations have failed"},
		topicExpired:     {"request has expired", "requests have expired"},
		topicAnswered:    {"request was answered or withdrawn", "requests were answered or withdrawn"},
		topicSettled:     {"operation has ended", "operations have ended"},
	}[t]
	return counted(n, words[0], words[1])
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// The commands that list all of a topic.
const (
	listRequests    = "pawl approvals"
	listNeedsPerson = "pawl operations --status needs_reconciliation --status conflict"
	listOperations  = "pawl operations"
)

// chatText returns the message for some notices, or "" if there is nothing to say. If more waits than these notices are about, the
// message says so.
func (l links) chatText(messages []message, all waiting) string {
	var counts [topics]int
	for _, m := range messages {
		counts[m.topic()]++
	}
	var parts []string
	if len(messages) > mostInFull {
		parts = l.summary(messages, counts)
	} else {
		for _, m := range messages {
			parts = append(parts, m.text(true))
		}
	}
	if all.requests > counts[topicWaiting]+counts[topicExpiring] {
		parts = append(parts, "In all, "+topicWaiting.count(all.requests)+".\n"+handle(listRequests, l.inbox))
	}
	if all.operations > counts[topicNeedsPerson] {
		parts = append(parts, "In all, "+topicNeedsPerson.count(all.operations)+".\n"+handle(listNeedsPerson, l.needsPerson))
	}
	return strings.Join(parts, "\n\n")
}

// summary counts the notices, and names the most urgent ones.
func (l links) summary(messages []message, counts [topics]int) []string {
	var sentences []string
	for t, n := range counts {
		if n > 0 {
			sentences = append(sentences, topic(t).count(n)+".")
		}
	}
	head := "Since the last message: " + strings.Join(sentences, " ")
	if slices.ContainsFunc(messages, func(m message) bool { return m.request != nil }) {
		head += "\n" + handle(listRequests, l.inbox)
	}
	switch {
	case counts[topicNeedsPerson] > 0:
		head += "\n" + handle(listNeedsPerson, l.needsPerson)
	case counts[topicDuplicate]+counts[topicFailed]+counts[topicSettled] > 0:
		head += "\n" + handle(listOperations, l.operations)
	}
	parts := []string{head}
	if len(messages) > mostInSummary {
		parts = append(parts, fmt.Sprintf("The %d most urgent:", mostInSummary))
	}
	urgent := slices.SortedStableFunc(slices.Values(messages), byUrgency)
	for _, m := range urgent[:min(len(urgent), mostInSummary)] {
		parts = append(parts, m.text(false))
	}
	return parts
}

func byUrgency(a, b message) int {
	order := cmp.Compare(a.topic(), b.topic())
	if order == 0 && a.request != nil {
		return a.request.AnswerBy.Compare(b.request.AnswerBy)
	}
	return order
}

// handle returns a line with a command that can be pasted, and a link if there is one.
func handle(command, link string) string { return strings.TrimSpace("`" + command + "` " + link) }

// text returns the sentences of one notice. Its command has the operation's ID, which needs no quotes and no tenant.
func (m message) text(withReason bool) string {
	switch {
	case m.request == nil:
		return operationText(m) + "\n" + handle("pawl history "+m.data.ID, m.data.Link)
	case m.data.Status == rules.RequestWaiting:
		return requestText(m.request, withReason) + "\n" + handle("pawl approve "+m.data.ID, m.data.Link)
	}
	return requestText(m.request, withReason) + "\n" + handle("pawl approvals "+m.data.ID, m.data.Link)
}

func operationText(m message) string {
	what := map[string]string{
		driver.EventWaiting:            "needs a person to find out its outcome",
		driver.EventDuplicateSuspected: "may have happened twice",
		driver.EventSettled:            "has ended",
	}[m.event]
	if m.topic() == topicFailed {
		what = "has failed"
	}
	return fmt.Sprintf("Operation `%s` of the kind %s %s. Its status is `%s`.", m.data.ID, inert(m.data.Kind, longestName), what, m.data.Status)
}

// requestText says what happened, and then how things are now.
func requestText(n *desk.Notice, withReason bool) string {
	e := n.Entry
	by := inert(n.By, longestName)
	asker := inert(n.Asker, longestName)
	request := fmt.Sprintf("%s (%s)", requestName(n), inert(n.Kind, longestName))
	var text string
	switch e.Type {
	case rules.EntryExpired:
		text = fmt.Sprintf("The request %s of %s has expired, because %s.", request, asker, e.Why)
		if n.Status == rules.RequestExpired {
			return text
		}
		return text + " " + stateText(n)
	case rules.EntryAsked:
		text = fmt.Sprintf("%s asks for approval of %s", asker, request)
	case rules.EntryYes:
		text = fmt.Sprintf("%s approved the request %s of %s", by, request, asker)
	case rules.EntryNo:
		text = fmt.Sprintf("%s denied the request %s of %s", by, request, asker)
	case rules.EntryWithdrawn:
		text = fmt.Sprintf("%s withdrew the request %s", by, request)
	case rules.EntryVoided:
		text = fmt.Sprintf("%s voided an answer to the request %s of %s", by, request, asker)
	default: // of a later version
		text = fmt.Sprintf("The request %s of %s has changed", request, asker)
	}
	if n.Event == driver.EventRequestExpiring {
		text = "Reminder: " + text
	}
	if withReason && e.Why != "" {
		text += ", and wrote: " + inert(e.Why, longestReason)
	}
	return text + ". " + stateText(n)
}

func stateText(n *desk.Notice) string {
	approvals := fmt.Sprintf("It has %d of %s", n.Approved, counted(n.People, "approval", "approvals"))
	switch {
	case n.Status == rules.RequestWaiting:
		return fmt.Sprintf("%s, and expires in %s, at %s.", approvals, roughly(n.AnswerBy.Sub(n.Now)), n.AnswerBy.UTC().Format("2006-01-02 15:04 UTC"))
	case n.Entry.Type == rules.EntryYes && n.People > 0:
		return fmt.Sprintf("%s. Its status is `%s`.", approvals, n.Status)
	}
	return fmt.Sprintf("Its status is `%s`.", n.Status)
}

func roughly(d time.Duration) string {
	in := func(unit time.Duration) int { return int(d.Round(unit) / unit) }
	switch {
	case d < 2*time.Minute:
		return counted(in(time.Second), "second", "seconds")
	case d < 2*time.Hour:
		return counted(in(time.Minute), "minute", "minutes")
	case d < 72*time.Hour:
		return counted(in(time.Hour), "hour", "hours")
	}
	return counted(in(24*time.Hour), "day", "days")
}

// requestName returns the request's own ID if a chat can show it exactly, and otherwise its operation's ID. An ID that only
// looked the same would fail when a person pastes it.
func requestName(n *desk.Notice) string {
	if exact := "`" + n.Name + "`"; inert(n.Name, longestName) == exact {
		return exact
	}
	return "`" + n.ID.String() + "`"
}

var (
	hostDot     = regexp.MustCompile(`[.。．｡](\pL)`)
	schemeColon = regexp.MustCompile(`(\pL\d*):(\S)`)
)

// inert returns a user's text so that it mentions no one, and becomes no link. The two programs escape differently, and Slack finds
// links even in code. So each character with a meaning becomes one that only looks alike. It keeps at most so many characters.
func inert(text string, longest int) string {
	text = spelling.Reveal(strings.Join(strings.Fields(text), " "))
	text = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "&", "＆", "@", "(at)", "](", "] (", "//", "∕∕").Replace(text)
	for schemeColon.MatchString(text) { // matches can overlap
		text = schemeColon.ReplaceAllString(text, "${1}∶${2}")
	}
	text = hostDot.ReplaceAllString(text, "\u2024${1}")
	if characters := []rune(text); len(characters) > longest {
		text = string(characters[:longest-1]) + "…"
	}
	return "`" + cmp.Or(text, " ") + "`"
}
