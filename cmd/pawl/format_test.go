package main

import "testing"

// Older versions have stored these values. If the test fails, change the code, not the values.
func TestFormatOfCommandRequest(t *testing.T) {
	c := &runCommand{}
	c.Ask = true
	c.Grant = "v1"
	c.Command = []string{"./deploy.sh", "caf\u00e9 <1>"}
	c.Details = `{"version": "1.2"}`
	err := c.addCommandToIntent()
	if err != nil {
		t.Fatal(err)
	}
	got := c.Kind + " " + c.Details
	want := "command.run {\"command\":[\"./deploy.sh\",\"caf\u00e9 <1>\"],\"version\":\"1.2\"}"
	if got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}
