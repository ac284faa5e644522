// The page's texts: times and the verdict. Nothing here touches the
// document.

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
  error: { sign: '✗', word: 'Degraded' },
  outage: { sign: '✗', word: 'Outage' },
  bad: { sign: '✗', word: 'Not serving' },
  lost: { sign: '?', word: 'Connection lost' },
};

export const states = {
  READY: { sign: '●', level: 'good' },
  SUSPECT: { sign: '◐', level: 'warn' },
  DEGRADED: { sign: '◒', level: 'warn' },
  DOWN: { sign: '○', level: 'bad' },
  MISCONFIGURED: { sign: '⊘', level: 'bad' },
  alive: { sign: '●', level: 'off' }, // it gossips, which does not show that it serves
  dead: { sign: '○', level: 'bad' },
  left: { sign: '–', level: 'off' },
};

export const breakers = {
  closed: 'off',
  'half-open': 'warn',
  open: 'bad',
};

// verdict is the level and one sentence about everything. The daemon has drawn all conclusions.
export function verdict(s) {
  const summary = s.summary ?? '';
  if (s.clusters.some(c => !c.ready)) return { level: 'bad', text: summary };
  if (s.clusters.some(c => c.outage)) return { level: 'outage', text: summary };
  const [first, ...others] = s.problems.filter(p => p.severity === 'error');
  if (first) {
    const more = others.length > 0 && `and ${plural(others.length, 'more error')}`;
    return { level: 'error', text: [first.cause.split('\n')[0], more, summary].filter(Boolean).join('; ') };
  }
  return { level: s.problems.length > 0 ? 'warn' : 'good', text: summary };
}

// shortReason is the length up to which a reason is as easy to read as a reference to it.
const shortReason = 20;

// reasons are the texts that several problems and the headline may quote, the longest first: one may contain another.
export function reasons(s) {
  const all = [...s.clusters.flatMap(c => [c.reason, ...c.upstreams.flatMap(u => [u.reason, u.breakerCause])]),
    ...[...s.credentials, ...s.issuers ?? []].flatMap(c => [c.error, c.problem])]; // an outage omits the effect
  return [...new Set(all)].filter(reason => reason?.length > shortReason).sort((a, b) => b.length - a.length);
}

// withoutRepeats turns each reason in a text into a reference, if the text shown has it.
export function withoutRepeats(text, reasons, shown) {
  return reasons.reduce((rest, reason) => rest.includes(reason) && shown.includes(reason)
    ? rest.replace(`because ${reason}`, 'for the same reason').replace(reason, 'see above') : rest, text);
}

// expiry says when a credential expires.
export function expiry(date, now) {
  if (!date) return 'unknown';
  const left = (Date.parse(date) - now) / 1000;
  return left > 0 ? `in ${span(left)}` : `${span(-left)} ago`;
}

// command matches the commands that messages name, with their flags. Other words may follow "kuberelay" in a sentence.
const command = /\b(kubeadm certs renew all|kuberelay (?:hosts (?:remove|undrain|update)|check|doctor|drain|rbac|reload|renew|requests|status)\b(?: --undo \S+| --[\w=-]+)*)/;

// withCode splits a text into parts for fill in dom.js, and sets its commands as code.
export function withCode(text) {
  return text.split(command).map((part, i) => i % 2 ? { tag: 'code', text: part } : part);
}
