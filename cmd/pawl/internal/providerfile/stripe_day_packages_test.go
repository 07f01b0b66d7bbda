package providerfile

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/timings"
)

// A packageClient makes a day's refunds with the Python or TypeScript package, and an action from its example.
type packageClient struct {
	*stripeDay
	callsStripe bool // the action is for Stripe, and not for the examples' own billing API
	input       io.Writer
	output      *bufio.Scanner
}

func newPackageClient(d *stripeDay, language, exampleModule string) *packageClient {
	const kind, token = "refund.create", "the-token-of-the-shop-0123456789"
	c := &packageClient{stripeDay: d, callsStripe: exampleModule == "stripe_refunds"}
	program := c.command(language, exampleModule)

	hook := explicitWebhook()
	hook.Kind = kind
	if !c.callsStripe {
		hook.Details["order"] = hook.Details["payment_intent"]
		delete(hook.Details, "payment_intent")
	}
	d.readWebhook = fieldsOf(hook).Read
	tokens := service.Tokens{service.HashToken(token): {
		Caller: pawl.Caller{Principal: "shop"},
		Rights: []service.Right{service.Execute, service.OnBehalf, service.Evidence},
	}}
	idempotency := timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
	}
	server := httptest.NewServer(must.Value(service.New(d.Context(), d.gate, tokens.Authenticate, &service.Options{
		Tasks:  map[string]timings.Kind{kind: {Provider: idempotency}},
		Logger: slog.New(slog.DiscardHandler),
	})))
	d.Cleanup(server.Close)
	billing := httptest.NewServer(http.HandlerFunc(c.serveBilling))
	d.Cleanup(billing.Close)

	program.Env = append(program.Env, "PAWL_SERVER="+server.URL, "PAWL_TOKEN="+token,
		"BILLING_URL="+billing.URL, "STRIPE_URL="+d.provider.file.Host, "STRIPE_API_KEY=made-up", "HOME="+d.TempDir())
	program.Stderr = &d.log
	c.input = must.Value(program.StdinPipe())
	c.output = bufio.NewScanner(must.Value(program.StdoutPipe()))
	if err := program.Start(); err != nil {
		d.Fatal(err)
	}
	d.Cleanup(func() { _ = program.Wait() }) // the end of the test has killed it
	return c
}

// command returns the program that runs the action in a module of the language's example.
func (c *packageClient) command(language, exampleModule string) *exec.Cmd {
	needtest.SecondTier(c.T, needtest.Languages)
	root := must.Value(filepath.Abs("../../../.."))
	tools := cmp.Or(needtest.Getenv("PAWL_CACHE"), root+"/.cache") + "/sdk"
	if _, err := os.Stat(tools + "/npm/installed"); err != nil {
		needtest.Missing(c.T, "Python 3.10 and Node.js 26 aren't installed; run sdk/setup")
	}
	if language == "Python" {
		program := exec.CommandContext(c.Context(),
			tools+"/python/bin/python", "-B", root+"/test/sdk/programs/day.py", exampleModule)
		program.Env = []string{"PYTHONPATH=" + root + "/sdk/python:" + root + "/examples/fastapi"}
		return program
	}
	bundle := filepath.Join(c.TempDir(), "day.cjs")
	build := exec.Command(tools+"/npm/node_modules/.bin/esbuild", root+"/test/sdk/programs/day.mjs",
		"--bundle", "--platform=node", "--outfile="+bundle,
		"--alias:pawl-client="+root+"/sdk/typescript/src/index.ts",
		"--alias:example="+root+"/examples/express/"+exampleModule+".ts")
	build.Env = []string{"PATH=" + tools + "/node/bin", "NODE_PATH=" + tools + "/npm/node_modules"}
	if out, err := build.CombinedOutput(); err != nil {
		c.Fatalf("%v: %s", err, out)
	}
	return exec.CommandContext(c.Context(), tools+"/node/bin/node", bundle)
}

func (c *packageClient) send(command any) string {
	fmt.Fprintf(c.input, "%s\n", encode(command))
	if !c.output.Scan() {
		c.Fatalf("the program has exited:\n%s", &c.log)
	}
	return c.output.Text()
}

func (c *packageClient) refund(payment string) (status string, duplicateSuspected bool) {
	var details any = json.RawMessage(refundDetails(payment))
	if !c.callsStripe {
		details = object{"order": payment, "amount": "2500", "currency": "USD"}
	}
	status, suspected, _ := strings.Cut(c.send(object{"id": payment, "details": details}), " ")
	return status, suspected == "true"
}

func (c *packageClient) advanceClockAndRecover(d time.Duration) {
	c.elapsedNanos.Add(int64(d))
	c.send(nil) // makes the program run one pass of recovery
}

// serveBilling translates the examples' billing API to the mock's.
func (c *packageClient) serveBilling(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		c.mu.Lock()
		defer c.mu.Unlock()
		for order, refunds := range c.refunds {
			if f := refunds[0]; f.Metadata["operation"] == path.Base(r.URL.Path) {
				sendJSON(w, 200, object{
					"id": f.ID, "status": f.Status, "order": order, "amount": f.Amount, "currency": f.Currency,
				})
				return
			}
		}
		http.NotFound(w, r)
		return
	}
	body := must.Value(io.ReadAll(r.Body))
	r.Form = url.Values{
		"payment_intent":      {textAt(body, "order")},
		"amount":              {textAt(body, "amount")},
		"metadata[operation]": {r.Header.Get("Idempotency-Key")},
	}
	response := httptest.NewRecorder()
	c.serve(response, r)
	if response.Code == http.StatusOK {
		response.Code = http.StatusCreated
	}
	respond(response.Code, response.Body.String())(w, r)
}
