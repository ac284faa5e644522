// Package quota enforces clients' limits across all hosts. In each round, a host sends its clients' usage
// to its peers, and counts the peers' usage against its own limiters. Requests never wait for a round, and
// counts that are not renewed expire.
//
// Requests and upgrades on other hosts always count. Watches on other hosts count only once a client has
// exceeded its limit: when a host dies, its clients reopen their watches elsewhere long before its counts
// expire. So each host admits watches up to the whole limit, and ends its share of the excess only if the
// excess lasts longer than a dead host's counts would.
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
