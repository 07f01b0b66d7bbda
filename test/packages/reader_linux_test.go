package packages

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// docRunner follows a page of the manual. It changes only the ports, so that pages can run at the same time.
type docRunner struct {
	*terminal
	click func(r *docRunner, button string)

	port       string // for the page's service
	services   []*job
	export     string // the command that sets the development server's URL and token
	signInURL  string // its link
	requestURL string // the last link to a request
	commands   int    // how many have run
}

var (
	// step finds a block of code, or an instruction in the text.
	step = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```|Save [\\w ]+ as `(\\S+)`|click \\*([^*]+)\\*|Ctrl\\+C")

	// These match the blocks that a reader skips in a guide for several languages.
	notPython     = regexp.MustCompile("```(go|diff|console|ts)\n|\\$ .*node")
	notTypeScript = regexp.MustCompile("```(go|diff|console|python)\n|\\.venv")

	service     = regexp.MustCompile(`pawl serve|runserver|pawl\.work\(\)`)
	servicePort = regexp.MustCompile(`\b8000\b`)
	requestLink = regexp.MustCompile(`http://[\d.:]+/console/requests/[\w-]+`)
)

func readPage(u *terminal, name string) string {
	u.Helper()
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		u.Fatal(err)
	}
	return string(text)
}

// followGuides takes the steps of each guide, except for those that match skipped.
func (r *docRunner) followGuides(skipped *regexp.Regexp, names ...string) {
	r.Helper()
	for _, name := range names {
		r.follow(step.ReplaceAllStringFunc(readPage(r.terminal, "guides/"+name+".md"), func(s string) string {
			if skipped.MatchString(s) {
				return ""
			}
			return s
		}))
	}
}

// follow takes each step of a text.
func (r *docRunner) follow(text string) {
	r.Helper()
	var file string
	for _, s := range step.FindAllStringSubmatch(text, -1) {
		switch indent, language, block, name, button := s[1], s[2], s[3], s[4], s[5]; {
		case name != "":
			file = name
		case button != "":
			r.click(r, button)
		case block == "":
			r.stop(r.services[len(r.services)-1], syscall.SIGINT)
			r.services = r.services[:len(r.services)-1]
		case language != "":
			r.write(file, r.withPort(regexp.MustCompile("(?m)^"+indent).ReplaceAllString(block, "")))
		default:
			for _, part := range regexp.MustCompile(`(?m)^ *\$ `).Split(block, -1)[1:] {
				line, shown, _ := strings.Cut(part, "\n")
				r.enter(r.withPort(line), shown)
			}
		}
	}
	if r.commands == 0 {
		r.Error("the page has no commands")
	}
}

func (r *docRunner) withPort(text string) string {
	if r.port == "" {
		_, r.port, _ = strings.Cut(porttest.Reserve(r), ":")
	}
	return servicePort.ReplaceAllString(text, r.port)
}

// enter runs one command, and compares its output with what the page shows.
func (r *docRunner) enter(line, shown string) {
	r.Helper()
	r.commands++
	want := outputPattern(shown)
	var out string
	switch {
	case strings.Contains(line, "pawl serve"):
		out = r.serve(line)
	case service.MatchString(line):
		r.services = append(r.services, r.start("exec "+line))
	case strings.HasPrefix(line, "export "):
		out, want = r.export, outputPattern(line)
		r.env = append(r.env, strings.Fields(r.export)[1:]...)
	case strings.HasPrefix(line, "curl "), strings.HasPrefix(line, "cat "):
		out = r.retryUntilMatch(line, want)
	case strings.TrimSpace(shown) == "Killed":
		out, _ = r.start(line + "; exit").wait() // after a second command, bash says so too
	default:
		out = r.run(line)
	}
	if !want.MatchString(out) {
		r.Fatalf("%s printed\n%s\nbut the page shows\n%s", line, out, shown)
	}
	if strings.HasPrefix(line, "cat ") && strings.Count(out, "\n") != strings.Count(shown, "\n") {
		r.Fatalf("the provider has more refunds than the page shows:\n%s", out)
	}
	if link := requestLink.FindString(out); link != "" {
		r.requestURL = link
	}
}

// outputPattern matches an output that has the shown lines in their order. An ellipsis stands for any text.
func outputPattern(shown string) *regexp.Regexp {
	var lines []string
	for line := range strings.Lines(shown) {
		lines = append(lines, regexp.QuoteMeta(strings.TrimSpace(line)))
	}
	return regexp.MustCompile(strings.NewReplacer("…", ".*", ":7295", `:\d+`).Replace(strings.Join(lines, "(?s:.*)")))
}

func (r *docRunner) serve(line string) (output string) {
	r.Helper()
	server := r.start("exec " + line + " --listen 127.0.0.1:0")
	r.services = append(r.services, server)
	r.await(server, "/sign-in")
	output = server.output()
	printed := regexp.MustCompile(`(?m)^url +(\S+)\ntoken +(\S+)`).FindStringSubmatch(output)
	if printed == nil {
		r.Fatalf("the server printed no URL and token:\n%s", output)
	}
	r.export = "export PAWL_SERVER=" + printed[1] + " PAWL_TOKEN=" + printed[2]
	r.signInURL = regexp.MustCompile(`http://\S+/sign-in\S+`).FindString(output)
	return output
}

// retryUntilMatch runs a command that a user would enter a moment later, after a service starts or a worker acts.
func (r *docRunner) retryUntilMatch(line string, want *regexp.Regexp) (output string) {
	r.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if output, _ = r.start(line).wait(); want.MatchString(output) {
			return output
		}
	}
	for _, s := range r.services {
		r.Logf("%s printed\n%s", s.line, s.output())
	}
	return output
}

// postForm clicks a button of the console without a browser.
func postForm(r *docRunner, button string) {
	r.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		r.Fatal(err)
	}
	browser := &http.Client{Jar: jar, Timeout: hangTimeout}
	read := func(response *http.Response, err error) string {
		r.Helper()
		if err != nil {
			r.Fatal(err)
		}
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			r.Fatalf("the console responds with %s, %v:\n%s", response.Status, err, page)
		}
		return string(page)
	}
	read(browser.Get(r.signInURL))
	page := read(browser.Get(r.requestURL))
	form := url.Values{}
	fields := regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"|name="(\w+)" value="(\w+)">` +
		regexp.QuoteMeta(button) + `<`)
	for _, field := range fields.FindAllStringSubmatch(page, -1) {
		form.Set(field[1]+field[3], field[2]+field[4])
	}
	read(browser.PostForm(r.requestURL, form))
}
