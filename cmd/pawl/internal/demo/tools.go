package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// ServeTools is the MCP server of the demo. Each credit is a file in the folder ledger, named after its idempotency key. The call
// that creates the first credit gets no response.
func ServeTools(ledger string) error {
	for in := json.NewDecoder(os.Stdin); ; {
		var request struct {
			ID     json.RawMessage
			Method string
			Params struct {
				Arguments credit
				Meta      struct {
					Key string `json:"pawl/operationId"`
				} `json:"_meta"`
			}
		}
		err := in.Decode(&request)
		result := ""
		switch request.Method {
		case "initialize":
			result = `{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},"serverInfo":{"name":"billing","version":"1"}}`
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

// billingSays begins the lines of the MCP server among those that the proxy logs.
const billingSays = "billing: "

func createCredit(ledger, key string, c credit) (result string, _ error) {
	file := filepath.Join(ledger, filepath.Base(key))
	earlier, _ := os.ReadDir(ledger)
	id, err := os.ReadFile(file)
	if err == nil {
		fmt.Fprintf(os.Stderr, billingSays+"gets the key %.8s… again: returns %s, and creates nothing\n", key, id)
	} else {
		id = fmt.Append(nil, "cr_", 8812+len(earlier))
		fmt.Fprintf(os.Stderr, billingSays+"creates the credit %s of $%s under the key %.8s…\n", id, c.Amount, key)
		if err := os.WriteFile(file, id, 0o600); err != nil || len(earlier) == 0 {
			return "", err
		}
	}
	return fmt.Sprintf(`{"content":[{"type":"text","text":"credit %s"}]}`, id), nil
}
