// Works out which host reaches which API server by which route. Nothing here touches
// the document.

// route is how a host reaches a server, whose direct route is in a state.
function route(state, through) {
  if (through) return { level: 'warn', sign: '↪', text: `through ${through}` };
  if (state === 'READY') return { level: 'good', sign: '→', text: 'direct' };
  if (state === 'DOWN') return { level: 'bad', sign: '✗', text: 'not at all' };
  return { level: 'warn', sign: '→', text: `direct, ${state}` };
}

// servers are a cluster's API servers. The status lists a route through a peer as another
// upstream, with its server's URL; here it is the server's relayed, if it works.
export function servers(c) {
  return c.upstreams.filter(u => !u.through).map(u => ({
    ...u, relayed: u.state === 'READY' ? undefined : c.upstreams.find(r => r.through && r.url === u.url && r.state === 'READY'),
  }));
}

export const key = (cluster, upstream) => `${cluster}\n${upstream}`;

// routes maps each server's key to its routes, each with a host. What a dead peer last
// saw is left out.
export function routes(s) {
  const all = new Map();
  for (const c of s.clusters) {
    for (const u of servers(c)) all.set(key(c.name, u.id), [{ host: s.node, ...route(u.state, u.relayed?.through) }]);
  }
  for (const p of s.peers.filter(p => !p.self && p.state !== 'dead' && p.state !== 'left')) {
    for (const o of p.observations) all.get(key(o.cluster, o.upstream))?.push({ host: p.name, ...route(o.state, o.through) });
  }
  return all;
}

// alike returns lists of equal routes, the direct ones last.
export function alike(some) {
  const by = new Map();
  for (const r of some) by.get(r.text)?.push(r) ?? by.set(r.text, [r]);
  return [...by.values()].sort((a, b) => (a[0].level === 'good') - (b[0].level === 'good'));
}
