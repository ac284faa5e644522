// Draws the status document.

import { clusters } from './clusters.js';
import { fill, Table } from './dom.js';
import { $, ago, label, right, small, state } from './parts.js';
import { alike, routes } from './routes.js';
import * as words from './words.js';

const few = 50; // rows before a button asks for the others

const fewProblems = 10;

function problems(s, headline) {
  const all = s.problems, reasons = words.reasons(s);
  fill($('warnings'), ...cards(all.slice(0, fewProblems), reasons, headline));
  fill($('other-warnings'), ...cards(all.slice(fewProblems), reasons, headline));
  fill($('others-count'), words.plural(all.length - fewProblems, 'more problem'));
  $('others').hidden = all.length <= fewProblems;
}

// cards has one item for each remedy. Its first problem is the most severe.
function cards(some, reasons, headline) {
  const byRemedy = new Map();
  for (const p of some) byRemedy.get(p.remedy)?.push(p) ?? byRemedy.set(p.remedy, [p]);
  return [...byRemedy].map(([remedy, same]) => {
    let shown = headline;
    const lines = same.flatMap(p => {
      const cause = words.withoutRepeats(p.cause, reasons, shown);
      shown += `\n${cause}`;
      return [{ tag: 'b', text: `${p.severity}:` }, ...words.withCode(` ${cause}\n`)];
    });
    return { tag: 'li', cls: same[0].severity, parts: [...lines, ...words.withCode(`→ ${remedy}`)] };
  });
}

// draw shows a status; now is the time by the server's clock.
export function draw(s, now) {
  const v = words.verdict(s);
  const level = words.levels[v.level];
  $('verdict').className = level.sign === '✗' ? 'bad' : v.level;
  fill($('verdict'), label($('verdict').className, level.sign, level.word), ...words.withCode(` ${v.text}.`));
  problems(s, v.text);
  fill($('name'), s.node ?? '');
  fill($('about'), `${s.version}, up ${words.span(s.uptimeSeconds)}`);
  fill($('totals'), `In flight: ${words.plural(s.inFlight.requests, 'request')}, ${words.plural(s.inFlight.watches, 'watch').replace('watchs', 'watches')}, ` +
    `${words.plural(s.inFlight.logs, 'log follow')}, ${words.plural(s.inFlight.upgrades, 'upgrade')}`);
  $('redacted').hidden = !s.redacted;
  document.title = `${level.sign} ${v.text} – kuberelay${s.node ? ' ' + s.node : ''}`;
  const reach = routes(s);
  graphs(s.traffic);
  peers(s, [...reach.values()].flat(), now);
  clusters(s, reach, now);
  clients(s, now);
  shells(s, now);
  grants(s, now);
  issuers(s, now);
  credentials(s, now);
  listeners(s);
  config(s, now);
  events(s, now);
  $('main').hidden = false;
}

// graphs draws this host's traffic.
function graphs(t) {
  $('traffic').hidden = !t;
  if (!t) return;
  const period = words.span(t.requests.length * t.intervalSeconds);
  fill($('h-traffic'), 'This host ', small(`last ${period}`));
  fill($('graphs'), ...[[t.requests, 'request', ''], [t.errors, 'error', 'bad'], [t.failovers, 'failover attempt', 'warn']].map(([counts, noun, cls]) => {
    const sum = words.plural(counts.reduce((a, b) => a + b, 0), noun), most = Math.max(...counts, 0);
    const peak = most > 0 ? `peak: ${words.number(most)} in ${t.intervalSeconds} s` : '';
    return { tag: 'p', cls, parts: [{ tag: 'b', text: sum }, ' ', small(peak), { spark: counts, bars: true, label: `${sum} in the last ${period}` }] };
  }));
}

const tables = new Map(); // section → { table, button, all }

// list shows rows in a section: the first few, or all after a click.
function list(id, caption, columns, rows, note = '') {
  const section = $(id);
  let t = tables.get(id);
  if (!t) {
    t = { table: new Table(caption, columns), more: document.createElement('p'), button: document.createElement('button'), note: document.createElement('span'), all: false };
    t.button.type = 'button';
    t.button.addEventListener('click', () => {
      t.all = !t.all;
      t.redraw();
    });
    t.more.append(t.button, ' ', t.note);
    section.append(t.table.table, t.more);
    tables.set(id, t);
  }
  t.redraw = () => {
    t.table.show(t.all ? rows : rows.slice(0, few));
    t.button.textContent = t.all ? `Show ${few}` : `Show all ${rows.length}`;
    t.button.hidden = rows.length <= few;
    t.note.textContent = note;
    t.more.hidden = t.button.hidden && note === '';
  };
  t.redraw();
  section.hidden = rows.length === 0 && note === '';
}

function peers(s, reach, now) {
  list('peers', 'Instances of kuberelay', ['Host', 'State', 'Clients use', 'Reaches API servers', 'Version', 'Configuration', 'Keys', 'UDP'],
    s.peers.map(p => [p.name, [{ cls: 'id', parts: admin(p) }, small(p.self ? 'this instance' : p.address)],
      [state(p.state), p.drained ? label('warn', '‖', 'drained') : '',
        p.self || !p.lastHeard ? '' : { tag: 'small', parts: ['heard ', ago(p.lastHeard, now, ' ago')] }],
      advertised(s, p), reaches(reach.filter(r => r.host === p.name)), p.version || '–',
      p.configHash ? [{ tag: 'code', text: p.configHash.slice(0, 8) }, s.config?.hash && (p.configHash !== s.config.hash || p.configDiffersIn) ? label('warn', '≠', 'differs') : ''] : '–',
      p.keyIDs.join(', ') || '–',
      p.self ? '–' : p.udp === 'blocked' ? label('bad', '✗', 'blocked') : p.udp]));
}

// advertised are a host's first URLs for clients: text, not links, since a peer chose them.
function advertised(s, p) {
  const urls = p.self ? s.listeners.filter(l => l.advertiseURL).map(l => [l.name, l.advertiseURL]) : Object.entries(p.services ?? {});
  if (urls.length === 0) return '–';
  urls.sort(([a], [b]) => a < b ? -1 : 1);
  return [...urls.slice(0, 3).flatMap(([name, url]) => [{ text: url }, small(name)]), small(urls.length > 3 && `and ${urls.length - 3} more`)];
}

// reaches counts a host's API servers by route.
function reaches(some) {
  return some.length === 0 ? '–' : alike(some).map(same => ({ tag: 'div', parts: [label(`${same[0].level} odd`, same[0].sign, `${same.length} ${same[0].text}`)] }));
}

// admin is a peer's name, linked to its own status page if it has one.
function admin(p) {
  const href = `http://${p.adminAddress}/`;
  if (p.self || !p.adminAddress || !/^[\w.:[\]-]+$/.test(p.adminAddress) || !URL.canParse(href)) return [p.name];
  return [{ tag: 'a', text: p.name, attrs: { href, rel: 'noreferrer' } }];
}

function clients(s, now) {
  const shown = s.clients.filter(c => c.requests > 0 || c.revoked || c.inFlight + c.watches + c.upgrades > 0);
  const active = shown.filter(c => !isRevokedCredential(c));
  const rest = Math.max(s.clientsTotal ?? 0, s.clients.length) - shown.length;
  // The status has the most active clients, so those that it omits are unseen only if a listed one is.
  const others = shown.length < s.clients.length ? `${words.plural(rest, 'other configured client')} not seen since startup.`
    : `${words.plural(rest, 'other client')} not listed.`;
  list('clients', 'Clients and their usage', ['Client', { head: 'In flight', cls: right }, { head: 'Watches', cls: right }, { head: 'Upgrades', cls: right },
    { head: 'Requests', cls: right }, 'Seen', 'Access'],
  active.map(c => [c.name, { cls: 'id', text: c.name }, words.number(c.inFlight), words.number(c.watches), words.number(c.upgrades), words.number(c.requests),
    ago(c.lastSeen, now, ' ago'), !c.revoked ? 'allowed'
      : [label('bad', '✗', 'revoked'), small(revokedFor(c, now)),
        ...(c.covers ? [small(`covers ${c.covers.replaceAll(' ', ', ')}`)] : [])]]),
  rest > 0 ? others : '');
  list('revoked', 'Revoked credentials', ['Credential', 'Client', 'Revoked'],
    shown.filter(isRevokedCredential).map(c => [c.name, { cls: 'id', text: c.name }, c.owner || '–', revokedFor(c, now)]));
}

const isRevokedCredential = c => c.revoked && /^(certificate|token|uid|oidc):/.test(c.name);

const revokedFor = (c, now) => c.revokedUntil ? `for ${words.span((Date.parse(c.revokedUntil) - now) / 1000)} more` : 'until lifted';

function shells(s, now) {
  const running = s.shells ?? [], rest = (s.shellsTotal ?? 0) - running.length, r = s.recording;
  list('shells', 'Running exec sessions', ['Client', 'Cluster', 'Pod', 'Began', 'Recording', 'ID'],
    running.map(h => [h.id, { cls: 'id', text: h.person ? `${h.client}/${h.person}` : h.client }, h.cluster, [{ text: `${h.namespace}/${h.pod}` }, small(h.container)],
      ago(h.since, now, ' ago'), h.recorded ? label('good', '●', 'recorded') : 'not recorded', { tag: 'code', text: h.id.slice(0, 13) }]),
    [rest > 0 && (s.redacted ? `${words.plural(rest, 'session')} running, shown only to operators.` : `${words.plural(rest, 'other session')} not listed.`),
      r && running.length === 0 && rest <= 0 && 'None is running.',
      r && `Recordings in ${r.directory}: ${words.bytes(r.bytes)}${r.maxBytes ? ` of ${words.bytes(r.maxBytes)}` : ''}` +
        `${r.freeBytes >= 0 ? `, ${words.bytes(r.freeBytes)} free on the disk` : ''}.`,
    ].filter(Boolean).join(' '));
}

function grants(s, now) {
  list('grants', 'Access requests', ['Client', 'Cluster', 'Grant', 'State', 'Approved by', 'Reason', 'Request'],
    [...s.grants, ...s.suspendedGrants ?? []].map(g => [g.request, { cls: 'id', text: g.client }, g.cluster || '–', g.policy || '–',
      g.for ? [label('warn', '?', 'waits'), small(`for ${g.for}, ${(g.approvedBy ?? []).length} of ${words.plural(g.approvals, 'approval')}`)]
        : [g.suspended ? label('warn', '‖', 'suspended') : label('good', '✓', 'granted'), ' ', { tag: 'time', text: `${words.span((Date.parse(g.until) - now) / 1000)} left`, attrs: { datetime: g.until, title: g.until } }],
      (g.approvedBy ?? []).join(', ') || '–', s.redacted ? small('hidden') : g.reason, { tag: 'code', text: g.request }]));
}

function issuers(s, now) {
  list('issuers', 'Issuers', ['Issuer', 'Keys', 'Fetched', 'State'],
    (s.issuers ?? []).map(i => [i.url, { cls: 'id', text: i.url }, String(i.keys),
      i.fetchedAt ? { tag: 'time', text: `${words.since(i.fetchedAt, now)} ago`, attrs: { datetime: i.fetchedAt, title: i.fetchedAt } } : 'never',
      i.error ? [i.keys ? label('warn', '!', 'failing') : label('bad', '✗', 'tokens refused'), small(i.error)] : i.keys ? label('good', '✓', 'ok') : label('warn', '?', 'waiting')]));
}

function credentials(s, now) {
  list('credentials', 'Credentials', ['Credential', 'Expires', 'State'],
    s.credentials.map(c => [c.name, { cls: 'id', text: c.name },
      c.expiresAt ? { tag: 'time', text: words.expiry(c.expiresAt, now), attrs: { datetime: c.expiresAt, title: c.expiresAt } } : words.expiry('', now),
      credentialState(c, now)]));
}

function credentialState(c, now) {
  if (c.error) return [label('bad', '✗', 'failing'), small(c.error)];
  const expired = c.expiresAt && Date.parse(c.expiresAt) <= now;
  if (!expired) return label('good', '✓', 'ok');
  return c.fromFile ? label('bad', '✗', 'expired') : [label('good', '✓', 'ok'), small('renewed when it is needed')];
}

function listeners(s) {
  list('listeners', 'Listeners', ['Listener', 'Address', 'Mode', 'Cluster', 'TLS', 'Authentication'],
    s.listeners.map(l => [l.name, { cls: 'id', text: l.name }, [{ text: l.address }, small(l.advertiseURL)], l.mode, l.cluster, l.tls ? 'yes' : ['passthrough', 'connect'].includes(l.mode) ? 'untouched' : 'no', (l.identify ?? []).join(', ') || '–']));
}

function config(s, now) {
  const c = s.config;
  $('config').hidden = !c;
  if (!c) return;
  const r = c.lastReload;
  const pairs = [['File', { tag: 'code', text: c.file }], ['Loaded', ago(c.loadedAt, now, ' ago')], ['Hash', { tag: 'code', text: (c.hash ?? '').slice(0, 16) || '–' }],
    ['Last reload', !r ? 'none since startup' : r.ok ? label('good', '✓', `done ${words.since(r.at, now)} ago`) : label('bad', '✗', `refused ${words.since(r.at, now)} ago`)]];
  fill(document.querySelector('#config dl'), ...pairs.flatMap(([k, v]) => [{ tag: 'dt', text: k }, { tag: 'dd', parts: [v] }]));
}

function events(s, now) {
  list('events', 'Recent events, latest first', ['When', 'What', 'Where', 'Event'],
    s.events.map((e, i) => [[e.at, e.kind, e.cluster, e.upstream, e.client, e.text, repeated(s.events, i)].join('\n'),
      [{ tag: 'time', text: words.clock(e.at), attrs: { datetime: e.at, title: e.at } }, small(`${words.since(e.at, now)} ago`)], e.kind, where(e) || '–', e.text]),
    s.events.length === 0 ? 'None since startup.' : '');
}

// repeated distinguishes equal events, which would otherwise share a row.
function repeated(all, i) {
  return all.slice(i + 1).filter(e => e.at === all[i].at && e.text === all[i].text).length;
}

// where is what an event is about; '' for the process itself.
export function where(e, after = '') {
  const what = [e.cluster, e.upstream, e.client].filter(Boolean).join(' ');
  return what && what + after;
}
