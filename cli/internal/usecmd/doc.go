// Package usecmd has the commands with which a person uses a cluster: proxy, run, forward, autostart, login,
// logout and request, and credential, which kubectl runs for them.
package usecmd
