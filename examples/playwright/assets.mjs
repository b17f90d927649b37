// A cache of scripts, styles, fonts and images that browser contexts share. A proxy login turns Playwright's own cache off.
// The browser still makes each download itself, so sites see its TLS fingerprint.
import { isUtf8 } from 'node:buffer';
import { setTimeout } from 'node:timers/promises';

const types = ['script', 'stylesheet', 'font', 'image'];
const seenByRoutes = ['accept', 'origin', 'referer', 'user-agent']; // of the headers that Vary may name
const patience = 10_000; // milliseconds for which a request waits for the same download in another context

export class Assets {
  #entries = new Map(); // by URL, the least recently used first
  #downloads = new Map(); // by URL, promises that never reject
  #room;
  #largest;

  // The cache holds at most maxBytes, and no answer that is larger than a quarter of that.
  constructor(maxBytes) {
    this.#room = maxBytes;
    this.#largest = maxBytes / 4;
  }

  // share lets a context use the cache, and add to it.
  share(context) {
    // A route fails if its page has been closed.
    return context.route(/^https?:/, (route) => this.#serve(route).catch(() => {}));
  }

  async #serve(route) {
    const request = route.request();
    const { authorization, range } = request.headers();
    if (request.method() !== 'GET' || !types.includes(request.resourceType()) || authorization || range) return route.fallback();
    const url = request.url();
    if (this.#downloads.has(url)) await this.#downloads.get(url);
    const entry = this.#entries.get(url);
    if (entry?.expires > Date.now() && entry.vary.every(([name, value]) => request.headers()[name] === value)) {
      this.#put(url, entry);
      return route.fulfill({ headers: entry.headers, body: entry.body });
    }
    if (!this.#downloads.has(url)) {
      const kept = this.#keep(request).catch(() => {}); // a download that fails is only not shared
      const ended = Promise.race([kept, setTimeout(patience, undefined, { ref: false })]);
      this.#downloads.set(url, ended.then(() => this.#downloads.delete(url)));
    }
    return route.fallback();
  }

  // keep stores the answer to a request, if the site allows any visitor to have it.
  async #keep(request) {
    const response = await request.response();
    if (response?.status() !== 200) return;
    const [sent, headers] = await Promise.all([request.allHeaders(), response.allHeaders()]);
    const expires = Date.now() + 1000 * lifetime(headers);
    // All contexts accept the same encodings. A route does not see all other headers, and cannot compare those that it misses.
    const names = list(headers.vary).filter((name) => name !== 'accept-encoding');
    const vary = names.map((name) => [name, request.headers()[name]]);
    const comparable = vary.every(([name, value]) => seenByRoutes.includes(name) && sent[name] === value);
    if (!(expires > Date.now()) || !comparable || 'set-cookie' in headers || sent.authorization) return;

    const body = await response.body();
    for (const name of ['content-encoding', 'content-length', 'transfer-encoding']) delete headers[name]; // the body is decoded
    if (['script', 'stylesheet'].includes(request.resourceType()) && headers['content-type'] && isUtf8(body)) {
      headers['content-type'] = headers['content-type'].split(';')[0] + '; charset=utf-8'; // Chromium has converted the text
    }
    const size = request.url().length + JSON.stringify(headers).length + body.length;
    if (body.length > 0 && size <= this.#largest) this.#put(request.url(), { headers, body, vary, expires, size });
  }

  #put(url, entry) {
    this.#remove(url);
    this.#entries.set(url, entry);
    this.#room -= entry.size;
    while (this.#room < 0) this.#remove(this.#entries.keys().next().value);
  }

  #remove(url) {
    this.#room += this.#entries.get(url)?.size ?? 0;
    this.#entries.delete(url);
  }
}

// lifetime returns the seconds for which a shared cache may use an answer.
function lifetime(headers) {
  const directives = new Map(list(headers['cache-control']).map((directive) => directive.split('=')));
  if (['no-store', 'no-cache', 'private'].some((name) => directives.has(name))) return 0;
  return (directives.get('s-maxage') ?? directives.get('max-age') ?? 0) - (headers.age ?? 0);
}

function list(header = '') {
  return header.toLowerCase().split(/[,\n]/).map((item) => item.trim()).filter(Boolean);
}
