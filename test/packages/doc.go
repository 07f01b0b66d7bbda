// Package packages tests the files of make packages as users get them: it installs them into empty folders, without Go, and follows
// the manual's pages. The tests run on Linux, with the oldest supported Python and Node.js, which sdk/setup installs.
package packages
