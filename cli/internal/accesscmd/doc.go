// Package accesscmd has the commands that control access: can-i, requests, approve, deny, revoke, certificates
// and sessions.
package accesscmd
