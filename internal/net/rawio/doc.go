// Package rawio reads and writes TCP connections with less work than package net.
//
// The sockets never block, so the scheduler need not prepare for a blocking system call,
// which in an otherwise idle process wakes a thread for each request. And recv and send
// skip the kernel's file layer, which read and write go through. Waiting, deadlines and
// errors are those of package net. Only Linux saves that work. On every system, the method
// TryRead shows without waiting whether the peer has closed an idle connection.
package rawio
