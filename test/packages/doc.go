// Package packages tests the output of "make packages" the way users install it: into empty directories, without Go, by
// following the documentation. The tests run on Linux, with the oldest supported Python and Node.js, which sdk/setup
// installs.
package packages
