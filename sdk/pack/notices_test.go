package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestNoticesCoverEveryLinkedModule(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	t.Chdir("../..")
	targets, err := findPlatforms([]string{"linux/amd64", "darwin/arm64", "windows/amd64"})
	must.Succeed(t, err)
	notices, err := buildNotices(t.Context(), t.TempDir(), targets)
	must.Succeed(t, err)

	headings := []string{"Go runtime", "modernc.org/libc/LICENSE-3RD-PARTY.md", "google.golang.org/grpc/NOTICE.txt"}
	for _, p := range targets {
		list := exec.CommandContext(t.Context(),
			"go", "list", "-buildvcs=false", "-deps", "-f", "{{with .Module}}{{.Path}}/{{end}}", "./cmd/pawl")
		list.Env = p.buildEnv()
		modules, err := commandOutput(list)
		must.Succeed(t, err)
		headings = append(headings, strings.Fields(modules)...)
	}
	text := string(notices)
	for _, heading := range headings {
		if !strings.Contains(text, "\n======== "+heading) {
			t.Errorf("the notices omit %s", heading)
		}
	}
}

func TestOnlyAllowedLicensesPass(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	t.Chdir("../..")
	collector, err := newNoticeCollector(t.Context(), t.TempDir())
	must.Succeed(t, err)
	mit, err := os.ReadFile("LICENSE")
	must.Succeed(t, err)
	const (
		mozilla = "This Source Code Form is subject to the terms of the Mozilla Public License, v. 2.0. If a copy " +
			"of the MPL was not distributed with this file, You can obtain one at http://mozilla.org/MPL/2.0/."
		goMod = "module example.com/app\ngo 1.26\nrequire example.com/lib v0.0.0\nreplace example.com/lib => ../lib\n"
	)
	licenses := map[string]string{"MIT": string(mit), "MPL": mozilla, "unknown": "All rights reserved."}
	for name, license := range licenses {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			must.Succeed(t, os.CopyFS(dir, fstest.MapFS{
				"app/go.mod":           {Data: []byte(goMod)},
				"app/LICENSE":          {Data: mit},
				"app/cmd/pawl/main.go": {Data: []byte(`package main; import _ "example.com/lib"`)},
				"lib/go.mod":           {Data: []byte("module example.com/lib")},
				"lib/LICENSE":          {Data: []byte(license)},
				"lib/lib.go":           {Data: []byte("package lib")},
			}))
			t.Chdir(dir + "/app")
			err := collector.collect(t.Context(), platforms()[0])
			if name == "MIT" {
				must.Succeed(t, err)
			} else if err == nil || !strings.Contains(err.Error(), "example.com/lib") {
				t.Errorf("got %v, want an error that names the module", err)
			}
		})
	}
}
