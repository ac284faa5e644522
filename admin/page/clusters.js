// Draws the clusters that match the search, those with a problem first.

import { fill, Table } from './dom.js';
import { $, ago, label, right, small, state } from './parts.js';
import { alike, isPrivate, key } from './routes.js';
import * as words from './words.js';

const searchable = 4; // clusters, from which on there is a search
const few = 20; // clusters before a button asks for the others

const drawn = new Map(); // name → { section, heading, why, table }
let made = 0; // sections, for their IDs
let all = false;
let redraw = () => {};

$('search').value = new URLSearchParams(location.search).get('q') ?? '';
$('search').addEventListener('input', () => {
  redraw();
  const q = $('search').value; // in the address, it survives a reload
  history.replaceState(null, '', q ? `?${new URLSearchParams({ q })}` : location.pathname);
});
$('more').addEventListener('click', () => {
  all = !all;
  redraw();
});

export function clusters(s, routes, now) {
  const routesOf = (c, u) => routes.get(key(c.name, u.id)) ?? [];
  const ranked = s.clusters.map(c => ({ c, rank: rank(c, routesOf) })).sort((a, b) => a.rank - b.rank);
  const alone = !s.peers.some(p => !p.self && p.state !== 'left');
  redraw = () => {
    const terms = $('search').value.toLowerCase().split(/\s+/).filter(Boolean);
    const found = terms.length === 0 ? ranked : ranked.filter(({ c }) => matches(c, routesOf, terms));
    const shown = (all ? found : found.slice(0, few)).map(({ c }) => c);
    $('find').hidden = s.clusters.length < searchable && terms.length === 0 && document.activeElement !== $('search');
    const wrong = found.filter(({ rank }) => rank < fine).length;
    fill($('found'), `${terms.length > 0 ? `${found.length} of ` : ''}${words.plural(s.clusters.length, 'cluster')}`,
      wrong > 0 ? `; ${wrong} with a problem, shown first.` : '.');
    $('more').hidden = found.length <= few;
    fill($('more'), all ? `Show ${few} clusters` : `Show all ${found.length} clusters`);
    const names = new Set(shown.map(c => c.name));
    for (const [name, d] of drawn) {
      if (!names.has(name)) {
        d.section.remove();
        drawn.delete(name);
      }
    }
    shown.forEach((c, i) => {
      const section = cluster(c, routesOf, alone, s.summary ?? '', now);
      if ($('clusters').children[i] !== section) $('clusters').insertBefore(section, $('clusters').children[i] ?? null);
    });
  };
  redraw();
}

const fine = 4;

// rank is lower the worse a cluster's problem is.
function rank(c, routesOf) {
  if (c.outage) return 0;
  if (c.failing || !c.upstreams.some(u => u.state === 'READY' && !u.through)) return 1;
  const expected = c.upstreams.filter(u => !isPrivate(u));
  if (c.failoverLost || expected.some(u => u.state !== 'READY' || u.breaker !== 'closed' || u.failing)) return 2;
  return expected.some(u => u.draining || routesOf(c, u).some(r => r.level !== 'good')) ? 3 : fine;
}

function matches(c, routesOf, terms) {
  const text = [c.name, c.outage ? served(c).text : '', c.failoverLost ? 'failover lost' : '', ...c.upstreams.flatMap(u =>
    [u.id, u.name, u.state, u.reason, u.version, u.draining ? 'drained' : '', u.failing ? 'failing' : '', ...routesOf(c, u).map(r => r.text)])].join(' ').toLowerCase();
  return terms.every(term => text.includes(term));
}

// served shows the daemon's verdict. An upstream of a cluster that is ready still gets requests, and may serve some.
function served(c) {
  if (!c.outage) return { level: 'good', sign: '✓', text: 'served' };
  return { level: 'bad', sign: '✗', text: c.ready ? 'failing' : 'not served' };
}

function cluster(c, routesOf, alone, headline, now) {
  let d = drawn.get(c.name);
  if (!d) {
    d = { section: document.createElement('section'), heading: document.createElement('h2'), why: document.createElement('p') };
    d.heading.id = `h-cluster-${made++}`;
    d.section.setAttribute('aria-labelledby', d.heading.id);
    const noun = c.viaHosts ? 'kuberelay host' : 'API server';
    d.table = new Table(`${noun}s of cluster ${c.name}`, [noun, 'State', 'Breaker', { head: 'Clients', cls: right },
      { head: 'Requests', cls: right }, 'First byte', 'Hosts reach it', 'Last error']);
    d.section.append(d.heading, d.why, d.table.table);
    drawn.set(c.name, d);
  }
  const { level, sign, text } = served(c);
  fill(d.heading, 'Cluster ', { text: c.name }, ' ', label(level, sign, text),
    ...c.failing && !c.outage ? [' ', label('warn', '!', 'some requests fail')] : [],
    ...c.failoverLost && !c.outage ? [' ', label('warn', '!', 'failover lost')] : [], small(c.policy && `policy: ${c.policy}`),
    c.upstreams.some(u => u.apiVersion && u.apiVersion !== c.apiVersion) ? label('warn', '≠', `versions differ: ${c.apiVersion} is preferred`) : '');
  fill(d.why, ...c.outage ? words.withCode(c.outage) : [small(c.failover ?? '')]);
  d.why.hidden = c.outage ? headline.includes(c.outage) : !c.failover;
  d.table.table.classList.toggle('alone', alone);
  d.table.show(c.upstreams.map(u => [u.id, server(u), health(u, now), label(words.breakers[u.breaker] ?? 'warn odd', '', u.breaker),
    [c.policy === 'sticky' ? words.number(u.clients) : '–', small(words.plural(u.streams, 'stream'))],
    [words.number(u.requests), small(`${words.number(u.inFlight)} in flight`)],
    latency(u.latency), reached(routesOf(c, u)), lastError(u, now)]));
  return d.section;
}

// reached names the hosts on each route to a server.
function reached(routes) {
  if (routes.length === 0) return '–';
  return alike(routes).map(same => ({ tag: 'div', parts: [
    small(same.length > 3 && same[0].level === 'good' ? `${same.length} hosts:` : `${same.map(r => r.host).join(', ')}:`),
    label(`${same[0].level} odd`, same[0].sign, same[0].text)] }));
}

function server(u) {
  const emulated = u.apiVersion && !`${u.version}.`.replace(/^v/, '').startsWith(`${u.apiVersion}.`) ? ` (as ${u.apiVersion})` : '';
  const [id, through] = u.through ? u.id.split(/ (?=through )/) : [u.id];
  return [{ cls: 'id', text: id }, through ? { tag: 'div', text: through } : '',
    small([u.source === 'flag' ? 'configured' : u.source, u.name, u.version && u.version + emulated].filter(Boolean).join(' · ')),
    small(u.hostLatency > 0 && `${words.milliseconds(u.hostLatency)} to the cluster`)];
}

// shownState is not green for a server that passes its health checks but gets no requests, and not red for a private address.
function shownState(u) {
  if (isPrivate(u)) return label('off', '–', 'private');
  return u.state === 'READY' && u.breaker !== 'closed' ? label('warn', '!', 'READY') : state(u.state);
}

function health(u, now) {
  return [shownState(u), ' ', ago(u.since, now), u.draining ? label('warn', '‖', 'drained') : '',
    u.failing || (u.state === 'READY' && u.breaker !== 'closed') ? label('warn', '!', 'failing') : '',
    u.unlisted ? label('warn', '‖', u.name ? 'no longer in DNS' : 'no longer listed') : '',
    u.weight < 1 && u.state === 'READY' ? label('warn', '↗', `slow start, ${Math.round(u.weight * 100)} %`) : '',
    small(u.state === 'READY' && u.breakerCause || u.reason)];
}

function lastError(u, now) {
  if (!u.lastError) return '–';
  return u.lastErrorAt ? [ago(u.lastErrorAt, now, ' ago'), ': ', u.lastError] : u.lastError;
}

function latency(values) {
  const some = (values ?? []).filter(v => v > 0);
  if (some.length === 0) return '–';
  const last = values.at(-1) > 0 ? words.milliseconds(values.at(-1)) : '–';
  const most = words.milliseconds(Math.max(...some));
  return [{ spark: values, label: `90th percentile of the time to first byte: ${last} now, at most ${most} in the last five minutes` },
    ' ', { cls: 'now', text: last }, { tag: 'small', text: `max ${most}`, attrs: { 'aria-hidden': 'true' } }];
}
