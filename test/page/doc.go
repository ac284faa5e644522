// Package page tests the status page in a browser: headless Chromium, driven
// over a pipe by its DevTools protocol. make suite NAME=page runs the tests. They have the build
// tag page, because they need Chromium.
package page
