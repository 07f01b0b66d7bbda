package main

import (
	"fmt"
	"os"
	"slices"
)

const commandSummary = "The server and command line of Pawl, which runs a risky action at most once."

// A platform is one build target of the pawl command, with its names in Go, npm, and Python.
type platform struct {
	os, arch       string
	npmOS, npmArch string
	wheelTags      []string
}

func platforms() []platform {
	// The binary doesn't link to a C library, so one wheel serves both glibc and musl.
	linux := func(arch string) []string {
		return []string{"manylinux2014_" + arch, "manylinux_2_17_" + arch, "musllinux_1_1_" + arch}
	}
	const macOS = "macosx_13_0_" // the oldest version that Go supports
	return []platform{
		{os: "linux", arch: "amd64", npmOS: "linux", npmArch: "x64", wheelTags: linux("x86_64")},
		{os: "linux", arch: "arm64", npmOS: "linux", npmArch: "arm64", wheelTags: linux("aarch64")},
		{os: "linux", arch: "386", npmOS: "linux", npmArch: "ia32", wheelTags: linux("i686")},
		{os: "darwin", arch: "arm64", npmOS: "darwin", npmArch: "arm64", wheelTags: []string{macOS + "arm64"}},
		{os: "darwin", arch: "amd64", npmOS: "darwin", npmArch: "x64", wheelTags: []string{macOS + "x86_64"}},
		{os: "windows", arch: "amd64", npmOS: "win32", npmArch: "x64", wheelTags: []string{"win_amd64"}},
	}
}

// findPlatforms looks up platforms by GOOS/GOARCH name, such as linux/amd64. An unknown name is an error.
func findPlatforms(names []string) (found []platform, _ error) {
	all := platforms()
	for _, name := range names {
		i := slices.IndexFunc(all, func(p platform) bool { return p.os+"/"+p.arch == name })
		if i < 0 {
			return nil, fmt.Errorf(
				"the platform %s has no names for Python and npm; add them to sdk/pack/platform.go", name)
		}
		found = append(found, all[i])
	}
	return found, nil
}

func (p platform) binaryName() string {
	if p.os == "windows" {
		return "pawl.exe"
	}
	return "pawl"
}

// buildEnv returns the environment in which the go command builds for p. It pins the baseline instruction sets, because
// the build machine's settings could select instructions that other CPUs lack.
func (p platform) buildEnv() []string {
	return append(os.Environ(),
		"GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GO386=sse2")
}
