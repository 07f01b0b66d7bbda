// Package archtest checks rules that hold for the whole repository, such as which package may import
// which. Its tests read the source files; they don't build them.
//
// # Code blocks in the documentation
//
// Each code block in the README and the manual is checked by a test, unless its section is marked "Not tested" in bold.
// The file testdata/blocks.txt names the test for each block, and archtest fails for a block that has neither a test
// nor the mark. The check depends on the content:
//
//   - A shell session: a test runs it, with different addresses and paths.
//   - Go: its lines appear in a file that is compiled. The code in the guides also runs.
//   - Part of a configuration or a provider file: Pawl's parser reads it.
//   - Each pawl command, even inside a sentence: Pawl's parser recognizes the command and its flags.
//
// Other commands inside a sentence aren't checked.
package archtest
