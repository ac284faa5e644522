// Works out which host reaches which API server by which route. Nothing here touches
// the document.

// route describes how a host reaches a server, which is in a state by that route.
function route({ state, through, breaker }) {
  if (state === 'DOWN') return { level: 'bad', sign: '✗', text: 'unreachable' };
  const text = (through ? `through ${through}` : 'direct') + (state === 'READY' ? '' : `, ${state}`) +
    (breaker && breaker !== 'closed' ? `, breaker ${breaker}` : '');
  return { level: text === 'direct' ? 'good' : 'warn', sign: through ? '↪' : '→', text };
}

// servers are a cluster's API servers, each with the state of the route in use. The status
// lists a route through a peer as another upstream.
export function servers(c) {
  return c.upstreams.filter(u => !u.through && !isPrivate(u)).map(u => {
    const others = u.state === 'DOWN' ? c.upstreams.filter(r => r.id === `${u.id} through ${r.through}` && r.state !== 'DOWN') : [];
    const used = others.find(r => r.state === 'READY') ?? others[0];
    return used ? { ...u, state: used.state, through: used.through, breaker: used.breaker } : u;
  });
}

// isPrivate reports whether only the cluster's load balancer can reach an address.
export const isPrivate = u => u.cause === 'private';

export const key = (cluster, upstream) => `${cluster}\n${upstream}`;

// routes maps each server's key to its routes, each with a host. What a dead peer last
// saw is left out.
export function routes(s) {
  const all = new Map();
  for (const c of s.clusters) {
    for (const u of servers(c)) all.set(key(c.name, u.id), [{ host: s.node, ...route(u) }]);
  }
  for (const p of s.peers.filter(p => !p.self && p.state !== 'dead' && p.state !== 'left')) {
    for (const o of p.observations) all.get(key(o.cluster, o.upstream))?.push({ host: p.name, ...route(o) });
  }
  return all;
}

// alike returns lists of equal routes, the worst first.
export function alike(some) {
  const by = new Map();
  for (const r of some) by.get(r.text)?.push(r) ?? by.set(r.text, [r]);
  const order = ['bad', 'warn', 'good'];
  return [...by.values()].sort((a, b) => order.indexOf(a[0].level) - order.indexOf(b[0].level));
}
