// Requests to the server that the page came from.

import {clock, now} from './words.js';

/** What the server answered when it did not do what was asked for. Its fields are those of docs/reference/http.md. */
export class Problem extends Error {
  constructor(fields, status) {
    super(fields.detail || fields.title || `The server responded with status ${status}.`);
    Object.assign(this, fields, {status});
  }
}

const patience = 20_000; // milliseconds
const keeper = 'aof-token';

const stores = () => ['sessionStorage', 'localStorage'].flatMap((name) => {
  try {
    return [window[name]]; // which a browser may refuse
  } catch {
    return [];
  }
});

let token = stores().map((s) => s.getItem(keeper)).find(Boolean) ?? '';

/** Uses another token from now on, and keeps it for this tab, or for all to come. */
export function signIn(secret, keep) {
  token = secret.trim();
  const [tab, always] = stores();
  tab?.setItem(keeper, token);
  if (keep) always?.setItem(keeper, token);
}

/** Forgets the token. */
export function signOut() {
  token = '';
  for (const s of stores()) s.removeItem(keeper);
}

export const hasToken = () => token !== '';

/** Takes a token that stands behind the # of the address, where no server and no log sees it, and takes it out of there. Reports whether there was one. */
export function tokenFromAddress() {
  const given = /^#token=(.+)$/.exec(location.hash);
  if (!given) return false;
  signIn(given[1]);
  history.replaceState(null, '', location.pathname + location.search);
  return true;
}

/** Sends a request. The path is relative to the page, which may be below any path. */
export async function send(path, {method = 'GET', body, headers = {}, signal} = {}) {
  const all = {...headers};
  if (token) all.Authorization = `Bearer ${token}`;
  if (body !== undefined) {
    all['Content-Type'] = 'application/json';
    body = JSON.stringify(body);
  }
  const answer = await fetch(new URL(path, document.baseURI), {method, body, headers: all, signal: signal ?? AbortSignal.timeout(patience), cache: 'no-store'});
  const at = Date.parse(answer.headers.get('Date'));
  if (Math.abs(at - now()) > 2000) clock(at); // this machine's is wrong
  if (answer.ok) return answer;
  const text = await answer.text();
  let fields = {};
  try {
    fields = JSON.parse(text);
  } catch { // something between the page and the server answered
    fields = {detail: `A proxy responded with status ${answer.status}.`, kind: 'foreign', retry: answer.status >= 500};
  }
  throw new Problem(fields, answer.status);
}

/** Sends a request and reads the JSON of the answer. */
export async function ask(path, options) { return (await send(path, options)).json(); }

/** Asks for something that can take minutes, and tells each line of progress. Returns the report. */
export async function work(path, body, progress, signal) {
  const answer = await send(path, {method: 'POST', body, signal: signal ?? new AbortController().signal});
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const {value, done} = await reader.read();
    rest += value ?? '';
    const lines = rest.split('\n');
    rest = done ? '' : lines.pop();
    for (const line of lines.filter((l) => l.trim())) {
      const said = JSON.parse(line);
      if (said.problem) throw new Problem(said.problem, said.problem.status);
      if (said.report) return said.report;
      if (said.progress) progress(said.progress);
    }
    if (done) throw new Error('The connection was lost. Work already completed is not undone.');
  }
}

/** The name of a stream in a path. Some names do not travel as they are: see docs/reference/http.md. */
export function pathName(name) {
  if (name !== '.' && name !== '..' && !name.startsWith('~') && !/[/\\%\u0000-\u001f\u007f-\u009f]/.test(name)) return encodeURIComponent(name);
  const bytes = String.fromCharCode(...new TextEncoder().encode(name));
  return `~${btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`;
}

/** The path of something about a stream, with its parameters. */
export function streamPath(name, part = '', params = {}) {
  return `v1/streams/${pathName(name)}${part}${query(params)}`;
}

/** Parameters as they stand in a path; those that are undefined or empty are left out. */
export function query(params) {
  const given = Object.entries(params).filter(([, v]) => v !== undefined && v !== null && v !== '');
  return given.length ? `?${new URLSearchParams(given)}` : '';
}
