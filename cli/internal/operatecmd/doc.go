// Package operatecmd has the commands that operate a running kuberelay: status, doctor, reload, drain and undrain.
package operatecmd
