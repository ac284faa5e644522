// Package quota makes clients' limits hold for all hosts together. In each round, a host
// sends its peers what its clients use, and counts what the peers sent against its own
// limiters. Requests never wait for a round, and counts that are not renewed lapse.
//
// Requests and upgrades of other hosts always count. Watches count only against a client that
// has exceeded its limit: when a host dies, its clients reopen their watches elsewhere long
// before its counts lapse. So a host admits watches up to the whole limit, and ends its part
// of an excess that outlasts the counts of a dead host.
//
// # Rules
//
//   - A host deducts the requests that its peers have admitted when it learns of them.
//   - Upgrades on other hosts count within a second. No open upgrade is ended.
//   - If a client's watches stay above its limit for 2 s, the hosts end the excess, but no followed
//     logs. From then on, each host also counts its peers' watches before it admits one, until the
//     client has had no watch refused for a minute.
//   - A proxy gives each watch a random ID. When the watch moves, the new host tells its peers to
//     end the earlier attempt. That does not cover the one watch that a proxy shares among
//     identical ones: the old host counts it until it notices that the connection is lost.
//   - Each report covers the 384 clients or persons that are nearest to a limit, which takes at
//     most 16 UDP packets a second to each peer. The requests of other clients accumulate, and are
//     included in a later report.
package quota
