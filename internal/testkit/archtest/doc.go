// Package archtest checks rules that hold for the whole repository, such as which package may import
// which. Its tests read the source files; they don't build them.
package archtest
