package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/pawl-go/pawl/internal/creditdemo"
)

// ServeTools runs the demo's MCP server on standard input and output. It stores each credit as a file in the directory
// ledger, named after its idempotency key. It never responds to the call that creates the first credit, so that the
// demo can kill the proxy while that call is in flight.
func ServeTools(ledger string) error {
	for in := json.NewDecoder(os.Stdin); ; {
		var request struct {
			ID     json.RawMessage
			Method string
			Params struct {
				Arguments creditdemo.Credit
				Meta      struct {
					Key string `json:"pawl/operationId"`
				} `json:"_meta"`
			}
		}
		err := in.Decode(&request)
		result := ""
		switch request.Method {
		case "initialize":
			result = `{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},` +
				`"serverInfo":{"name":"billing","version":"1"}}`
		case "tools/list":
			result = `{"tools":[{"name":"create_credit","inputSchema":{"type":"object"}}]}`
		case "tools/call":
			result, err = createCredit(ledger, request.Params.Meta.Key, request.Params.Arguments)
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case result != "":
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":%s}`+"\n", request.ID, result)
		}
	}
}

// billingLogPrefix marks the MCP server's lines on the standard error that it shares with the proxy.
const billingLogPrefix = "billing: "

// createCredit creates the credit for key unless it exists, and returns the tool's result, or "" to send no response.
func createCredit(ledger, key string, c creditdemo.Credit) (result string, _ error) {
	file := filepath.Join(ledger, filepath.Base(key))
	earlier, _ := os.ReadDir(ledger)
	id, err := os.ReadFile(file)
	if err == nil {
		fmt.Fprintf(os.Stderr, billingLogPrefix+"gets the key %.8s… again: returns %s, and creates nothing\n", key, id)
	} else {
		id = fmt.Append(nil, "cr_", 8812+len(earlier))
		fmt.Fprintf(os.Stderr, billingLogPrefix+"creates the credit %s of $%s under the key %.8s…\n", id, c.Amount, key)
		if err := os.WriteFile(file, id, 0o600); err != nil || len(earlier) == 0 {
			return "", err
		}
	}
	return fmt.Sprintf(`{"content":[{"type":"text","text":"credit %s"}]}`, id), nil
}
