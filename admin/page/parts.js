// Small parts that several sections show; see fill in dom.js.

import * as words from './words.js';

export const $ = id => document.getElementById(id);
export const right = 'n';

export const label = (level, sign, text) => ({ cls: `tag ${level}`, parts: [{ text: sign, attrs: { 'aria-hidden': 'true' } }, ` ${text}`] });
export const small = text => text ? { tag: 'small', text } : '';
export const ago = (date, now, after = '') => date
  ? { tag: 'time', text: words.since(date, now) + after, attrs: { datetime: date, title: date } } : '–';

export function state(name) {
  const s = words.states[name] ?? { sign: '?', level: 'warn odd' };
  return label(s.level, s.sign, name);
}
