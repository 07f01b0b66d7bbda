// Command probe is the program that the tests start through a batch file. It writes its arguments and Pawl's variables
// to probe.json. With the first argument "serve", it then runs an MCP server, and with "hang", it never exits.
// With "detach", it starts a hanging copy that has no console, and hangs too.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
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
	case "detach":
		child := exec.Command(os.Args[0], "hang")
		child.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
		if err := child.Start(); err != nil {
			log.Fatal(err)
		}
		fmt.Println("detached")
		fallthrough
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
