// Command probe is the program that the tests start through a batch file. It writes its arguments and Pawl's variables
// to probe.json. With the first argument "serve", it then runs an MCP server, and with "hang", it never exits.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"
)

func main() {
	text, err := json.Marshal(map[string][]string{"Args": os.Args[1:], "Env": os.Environ()})
	if err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile("probe.json", text, 0o600); err != nil {
		log.Fatal(err)
	}
	switch os.Args[1] {
	case "hang":
		time.Sleep(time.Hour)
	case "serve":
		for input := json.NewDecoder(os.Stdin); ; {
			var request struct{ ID json.RawMessage }
			if input.Decode(&request) != nil {
				return
			}
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":{"tools":[{"name":"probed"}]}}`+"\n", request.ID)
		}
	}
}
