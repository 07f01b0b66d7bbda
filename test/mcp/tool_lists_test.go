package mcp_test

import "testing"

func TestTypoInAListExemptsNoTool(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		for _, c := range []struct{ flag, value, want string }{
			{flag: "--refuse", value: "close_account, " + createTool, want: "rror"},
			{flag: "--kind", value: "close_account=mcp.call; " + createTool + " = mcp.call", want: "waiting"},
		} {
			p := w.proxy("--free", "*", c.flag, c.value)
			p.initSession()
			w.wantText(p.send(callOf(createTool)), c.want)
		}
		w.wantCalls(0)

		for _, flag := range []string{"--refuse='create_*'", `--refuse="a,b"`, "--kind='a'=mcp.call"} {
			w.wantText(w.runPawl(2, append([]string{"mcp", flag}, w.target...)...), "remove the quotes")
		}
	})
}
