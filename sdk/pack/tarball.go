package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// clientTarball compiles a copy of the client, so that no file of an earlier build gets into the package.
func (r release) clientTarball(ctx context.Context) error {
	folder := filepath.Join(r.scratch, "client")
	if err := copySource("sdk/typescript", folder); err != nil {
		return err
	}
	if err := npm(ctx, folder, "ci", "--prefer-offline"); err != nil {
		return err
	}
	if err := npm(ctx, folder, "run", "build"); err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(folder, "package.json"))
	if err != nil {
		return err
	}
	var fields map[string]json.RawMessage // the order within "exports" has a meaning
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	manifest := map[string]any{}
	for name, value := range fields {
		if name != "scripts" && name != "devDependencies" {
			manifest[name] = value
		}
	}
	return r.writeTarball(ctx, folder, manifest)
}

// copySource leaves out what npm and the compiler have created.
func copySource(from, to string) error {
	source := os.DirFS(from)
	return fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		switch created := name == "node_modules" || name == "dist"; {
		case err != nil:
			return err
		case created && d.IsDir():
			return fs.SkipDir
		case created: // a link
			return nil
		case d.IsDir():
			return os.Mkdir(filepath.Join(to, name), 0o755)
		}
		data, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), data, 0o644)
	})
}

// commandTarball names the binary itself in "bin". A launcher in JavaScript would stand between the command and its signals.
func (r release) commandTarball(ctx context.Context, p platform, binary []byte) error {
	name := "pawl-cli-" + p.npmOS + "-" + p.npmArch
	folder := filepath.Join(r.scratch, name)
	if err := os.Mkdir(folder, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(folder, p.binary()), binary, 0o755); err != nil {
		return err
	}
	return r.writeTarball(ctx, folder, map[string]any{
		"name":            name,
		"description":     commandSummary,
		"license":         r.project["license"],
		"os":              []string{p.npmOS},
		"cpu":             []string{p.npmArch},
		"bin":             map[string]string{"pawl": p.binary()},
		"preferUnplugged": true, // Yarn can't start a binary from within an archive
	})
}

func (r release) writeTarball(ctx context.Context, folder string, manifest map[string]any) error {
	manifest["version"] = r.version
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(manifest); err != nil {
		return err
	}
	err := errors.Join(
		os.WriteFile(filepath.Join(folder, "package.json"), text.Bytes(), 0o644),
		os.WriteFile(filepath.Join(folder, "LICENSE"), r.license, 0o644),
	)
	if err != nil {
		return err
	}
	return npm(ctx, folder, "pack", "--pack-destination", r.out)
}

func npm(ctx context.Context, folder string, args ...string) error {
	c := exec.CommandContext(ctx, "npm", append(args, "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier")...)
	c.Dir = folder
	return run(c)
}
