// The pages of the manual that the server brings along: what to do, where it is needed.

import {copier, el} from './dom.js';
import {send} from './api.js';

const pages = new Map();

/** A page of the manual, read once. */
async function read(name) {
  if (!pages.has(name)) pages.set(name, send(`page/${name}`).then((r) => r.text()).catch((e) => { pages.delete(name); throw e; }));
  return pages.get(name);
}

/** A section of the runbook, as elements. A released name that is no longer a heading has an anchor instead. */
export async function section(heading) {
  const text = await read('runbook.md');
  const lines = text.split('\n');
  const anchor = `<a id="${heading.toLowerCase().replaceAll(' ', '-')}"></a>`;
  const from = lines.findIndex((l) => l === `## ${heading}` || l === anchor);
  if (from < 0) return [el('p', null, `The runbook has no section "${heading}".`)];
  const length = lines.slice(from + 1).findIndex((l) => l.startsWith('## '));
  return blocks(lines.slice(from + 1, length < 0 ? undefined : from + 1 + length));
}

/** What to do about each kind of event, as text of the manual. */
export async function eventAdvice() {
  const advice = new Map();
  for (const line of (await read('events.md')).split('\n')) {
    const cells = line.split(' | ');
    const kind = /^\| `([a-z-]+)`/.exec(line);
    if (kind && cells.length >= 4) advice.set(kind[1], {when: cells[1], todo: cells[3].replace(/ \|$/, '')});
  }
  return advice;
}

/** Elements for the Markdown that the manual is written in: paragraphs, lists, tables and commands. */
function blocks(lines) {
  const found = [];
  let i = 0;
  const take = (fits) => {
    const from = i;
    while (i < lines.length && fits(lines[i])) i++;
    return lines.slice(from, i);
  };
  while (i < lines.length) {
    const line = lines[i], item = /^( *)(-|\d+\.) /.exec(line);
    if (!line.trim() || line.startsWith('<a id=')) i++;
    else if (line.trim().startsWith('```')) {
      i++;
      const code = take((l) => !l.trim().startsWith('```')).join('\n');
      i++;
      found.push(commands(code));
    } else if (item) {
      const indent = item[0].length, inner = [];
      const [first] = take((l) => l === line);
      inner.push(first.slice(indent), ...take((l) => !l.trim() || l.startsWith(' '.repeat(indent))).map((l) => l.slice(indent)));
      const tag = item[2] === '-' ? 'ul' : 'ol';
      if (found.at(-1)?.localName !== tag) found.push(el(tag));
      found.at(-1).append(el('li', null, blocks(inner)));
    } else if (line.startsWith('|')) {
      const rows = take((l) => l.startsWith('|')).map((l) => l.slice(1, -1).split(' | ').map((c) => c.trim()));
      found.push(el('table', null, rows.filter((_, n) => n !== 1).map((r, n) => el('tr', null, r.map((c) => el(n ? 'td' : 'th', null, inline(c)))))));
    } else found.push(el('p', null, inline(take((l) => l.trim() && !/^ *(-|\d+\.) |^ *```|^\|/.test(l)).join(' '))));
  }
  return found;
}

function commands(code) {
  return el('div.commands', null, el('pre', {tabindex: 0}, code), copier('Copy', () => code));
}

/** Text with `code`, **strong** words and links; a link to a page of the manual is only its text here. */
export function inline(text) {
  const parts = text.split(/(`[^`]+`|\*\*[^*]+\*\*|\*[^*]+\*|\[[^\]]+\]\([^)]+\))/);
  return parts.map((part) => {
    if (part.startsWith('`')) return el('code', null, part.slice(1, -1));
    if (part.startsWith('**')) return el('strong', null, inline(part.slice(2, -2)));
    if (/^\*[^*]+\*$/.test(part)) return el('em', null, part.slice(1, -1));
    const link = /^\[([^\]]+)\]\(/.exec(part);
    return link ? inline(link[1]) : part;
  }).flat();
}
