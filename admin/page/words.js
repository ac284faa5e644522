// The page's texts: times, the verdict, warnings. Nothing here touches the
// document.

import { servers } from './routes.js';

const units = [[86400 * 365, 'y'], [86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']];

// span formats a number of seconds with one unit: 42 s, 3 min, 2 h.
export function span(seconds) {
  const s = Math.max(0, Math.round(seconds));
  const [size, name] = units.find(([size]) => s >= 2 * size) ?? units.at(-1);
  return `${Math.floor(s / size)} ${name}`;
}

// since is the time between a date and now, '' without a date.
export function since(date, now) {
  return date ? span((now - Date.parse(date)) / 1000) : '';
}

// clock is a date's time of day in the browser's time zone.
export function clock(date) {
  return new Date(date).toLocaleTimeString([], { hour12: false });
}

export function number(n) {
  return (n ?? 0).toLocaleString('en').replaceAll(',', '\u202f');
}

export function milliseconds(ms) {
  return ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}

export function bytes(n) {
  const power = Math.floor(Math.log2(Math.max(n, 1)) / 10);
  return power === 0 ? `${n} B` : `${(n / 1024 ** power).toFixed(1)} ${'KMGTPE'[power - 1]}iB`;
}

export function plural(n, noun) {
  return `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
}

// Every level has a sign and a word, so that none depends on its color alone.
export const levels = {
  good: { sign: '✓', word: 'All is well' },
  warn: { sign: '!', word: 'Attention' },
  bad: { sign: '✗', word: 'Not serving' },
  lost: { sign: '?', word: 'Connection lost' },
};

export const states = {
  READY: { sign: '●', level: 'good' },
  SUSPECT: { sign: '◐', level: 'warn' },
  DEGRADED: { sign: '◒', level: 'warn' },
  DOWN: { sign: '○', level: 'bad' },
  MISCONFIGURED: { sign: '⊘', level: 'bad' },
  alive: { sign: '●', level: 'good' },
  dead: { sign: '○', level: 'bad' },
  left: { sign: '–', level: 'off' },
};

export const breakers = {
  closed: 'off',
  'half-open': 'warn',
  open: 'bad',
};

const named = 3; // clusters in one sentence

// verdict is the level and one sentence about everything.
export function verdict(s) {
  const down = s.clusters.filter(c => !c.ready);
  if (down.length > 0) {
    const why = down.slice(0, named).map(c => `cluster ${c.name}: ${c.reason || 'no API server is usable'}`);
    if (down.length > named) why.push(`and ${plural(down.length - named, 'other cluster')}`);
    return { level: 'bad', text: why.join('; ') };
  }
  if (s.drainedSince && !s.peers?.some(p => !p.self && p.state === 'alive' && !p.drained)) {
    return { level: 'bad', text: 'No undrained host is left for load balancers' };
  }
  if (s.stalled?.length > 0) return { level: 'warn', text: 'A part of the process is stuck: the data below may be out of date' };
  const upstreams = s.clusters.flatMap(servers);
  const ready = upstreams.filter(u => u.state === 'READY' && !u.draining);
  const text = `${ready.length} of ${plural(upstreams.length, 'API server')} ready, ` +
    `${s.clusters.length === 1 ? 'the cluster is' : `all ${s.clusters.length} clusters are`} served`;
  return { level: ready.length < upstreams.length || warnings(s).length > 0 ? 'warn' : 'good', text };
}

// warnings are sentences about what an operator should look at.
export function warnings(s, now = Date.now()) {
  const w = [];
  for (const p of s.stalled ?? []) {
    w.push(`Stuck for ${since(p.since, now)}: ${p.what}${p.part ? ` (${p.part})` : ''}. Restart kuberelay, unless a watchdog does.`);
  }
  if (s.draining) w.push('The process is stopping and finishes the requests in flight.');
  if (s.drainedSince) w.push('This host is drained: proxies and load balancers avoid it until kuberelay hosts undrain.');
  if (s.isolated) w.push(`This host seems to be cut off: ${s.isolatedReason || 'peers reach API servers that it does not'}.`);
  const relayed = s.clusters.flatMap(c => {
    const peers = new Set(servers(c).flatMap(u => u.through ?? []));
    return peers.size > 0 ? `cluster ${c.name} through ${[...peers].join(' and ')}` : [];
  });
  if (relayed.length > named) w.push(`This host reaches ${relayed.length} clusters through peers.`);
  else if (relayed.length > 0) w.push(`This host reaches ${relayed.join(', ')}.`);
  for (const c of s.clusters) {
    for (const u of c.upstreams.filter(u => u.failing)) {
      w.push(`API server ${u.id} of cluster ${c.name} returned ${u.failing.code} for ${u.failing.kind}, which another server served.`);
    }
  }
  if (s.adminError) w.push(`The admin server has failed; the control socket still answers: ${s.adminError}.`);
  if (s.audit?.error) {
    const refused = s.audit.blocksReads ? 'all requests' : 'requests that change something';
    w.push(`Audit events cannot be written${s.audit.blocks ? `, and ${refused} are refused` : ''}: ${s.audit.error}.`);
  }
  if (s.recording?.error) w.push(`Exec sessions cannot be recorded, and ${s.recording.blocks ? 'are refused' : 'run unrecorded'}: ${s.recording.error}.`);
  if (s.webhookError) w.push(`The webhook does not accept notices: ${s.webhookError}.`);
  for (const f of s.files ?? []) w.push(`The ${f.what} ${f.path} cannot be used: ${f.error}.`);
  if (s.gossipError) w.push(`Gossip is not running; kuberelay keeps trying: ${s.gossipError}.`);
  else for (const p of s.absentPeers ?? []) w.push(`No contact with peer ${p.name ?? p.address}: ${p.reason}.`);
  for (const p of s.relay?.peers ?? []) {
    if (p.error) w.push(`This host could not go through peer ${p.name}: ${p.error}.`);
  }
  const reload = s.config?.lastReload;
  if (reload && !reload.ok) {
    w.push(`The last reload was refused ${since(reload.at, now)} ago; the previous configuration is still in effect:\n${reload.error ?? ''}`);
  }
  for (const i of s.issuers ?? []) {
    if (i.error) w.push(`Issuer ${i.url}: its tokens ${i.keys ? `will be refused ${expiry(i.expiresAt, now)}` : 'are refused'}, since its keys cannot be fetched: ${i.error}.`);
  }
  for (const c of s.credentials) {
    if (c.error) w.push(`Credential ${c.name}: ${c.error}.`);
    else if (c.expiresAt && Date.parse(c.expiresAt) <= now) w.push(`Credential ${c.name} has expired.`);
  }
  for (const c of s.certificates ?? []) {
    const left = Date.parse(c.expiresAt) - now;
    if (left < 30 * 24 * 3600 * 1000) w.push(`Certificate ${[c.kind, c.name].join(' ').trim()} ${left > 0 ? 'expires' : 'expired'} ${expiry(c.expiresAt, now)}.`);
  }
  if (s.expiring?.length) {
    const [first, ...rest] = s.expiring;
    const others = rest.length ? ` Others that are due for renewal: ${rest.length}.` : '';
    w.push(`A credential of client ${first.client} expires ${expiry(first.expiresAt, now)}.${others}`);
  }
  if (s.decisions && 5 * s.decisions.active >= 4 * s.decisions.limit) {
    w.push(`${s.decisions.active} of at most ${s.decisions.limit} revocations and other decisions are in effect.`);
  }
  if (s.stateLost) w.push(`Revocations may be lost: ${s.stateLost}`);
  for (const p of s.peers) {
    if (p.drained && !p.self && p.state === 'alive') w.push(`Peer ${p.name} is drained.`);
    if (p.state === 'dead' && !s.absentPeers) w.push(`Peer ${p.name} does not respond.`);
    else if (p.state === 'alive' && p.configHash && s.config?.hash && (p.configHash !== s.config.hash || p.configDiffersIn)) {
      w.push(`Peer ${p.name} has a different configuration${p.configDiffersIn ? ` in ${p.configDiffersIn.join(', ')}` : ''}.`);
    }
    if (!p.self && p.state === 'alive' && p.observations.some(o => o.through)) w.push(`Peer ${p.name} reaches API servers through another host.`);
    if (p.state === 'removed') w.push(`Host ${p.name} was removed from the installation, but still runs: stop it.`);
    if (p.clockOffsetSeconds) w.push(`The clock of peer ${p.name} is ${Math.abs(p.clockOffsetSeconds)} s ${p.clockOffsetSeconds > 0 ? 'ahead of' : 'behind'} this host's: synchronise both with NTP.`);
    if (p.nameConflict) w.push(`Two instances are named ${p.name}, at ${p.address} and ${p.nameConflict}: change gossip.nodeName on one of them.`);
    if (p.udp === 'blocked') w.push(`UDP to peer ${p.name} is blocked: it responds over TCP only. Allow UDP on its gossip port, in both directions.`);
  }
  return w;
}

// expiry says when a credential expires.
export function expiry(date, now) {
  if (!date) return 'never or unknown';
  const left = (Date.parse(date) - now) / 1000;
  return left > 0 ? `in ${span(left)}` : `${span(-left)} ago`;
}
