// A cache of scripts, styles, fonts and images that browser contexts share. A proxy login turns Playwright's own cache off.
// The browser still makes each download itself, so sites see its TLS fingerprint.
//
// It keeps answers with status 200 for the lifetime in max-age or Expires, or else for a tenth of the time since Last-Modified. It honors
// Vary, and skips answers that set a cookie or are private, no-cache or no-store. An asset that was requested with cookies is shared only
// after a context with other cookies has received the same bytes.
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
    const visitor = Symbol(); // entries outlive the context, and must not hold it
    // A route fails if its page has been closed.
    return context.route(/^https?:/, (route) => this.#serve(route, context, visitor).catch(() => {}));
  }

  async #serve(route, context, visitor) {
    const request = route.request();
    const { authorization, range } = request.headers();
    if (request.method() !== 'GET' || !types.includes(request.resourceType()) || authorization || range) return route.fallback();
    const url = request.url();
    if (this.#downloads.has(url)) await this.#downloads.get(url);
    const entry = this.#entries.get(url);
    const fits = entry?.expires > Date.now() && entry.vary.every(([name, value]) => request.headers()[name] === value);
    if (fits && (await mayHave(entry, url, context, visitor))) {
      if (this.#entries.get(url) === entry) this.#put(url, entry);
      return route.fulfill({ headers: entry.headers, body: entry.body });
    }
    const kept = this.#keep(request, visitor).catch(() => {}); // a download that fails is only not shared
    if (!this.#downloads.has(url)) {
      const ended = Promise.race([kept, setTimeout(patience, undefined, { ref: false })]);
      this.#downloads.set(url, ended.then(() => this.#downloads.delete(url)));
    }
    return route.fallback();
  }

  // keep stores the answer to a request, if the site allows a shared cache to have it.
  async #keep(request, visitor) {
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
    // A site may personalize an answer without saying so. It has not if two visitors with different cookies get the same bytes.
    const cookies = sorted(sent.cookie?.split('; ') ?? []);
    const earlier = this.#entries.get(request.url());
    const confirmed = earlier?.body.equals(body) && (!earlier.owner || (earlier.owner.visitor !== visitor && earlier.owner.cookies !== cookies));
    const owner = cookies && !confirmed ? { visitor, cookies } : undefined;
    const size = request.url().length + JSON.stringify(headers).length + cookies.length + body.length;
    if (body.length > 0 && size <= this.#largest) this.#put(request.url(), { headers, body, vary, expires, owner, size });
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

// mayHave reports whether a visitor may get an entry. One with an owner is only for that visitor, or for the same cookies.
async function mayHave({ owner }, url, context, visitor) {
  if (!owner || owner.visitor === visitor) return true;
  return owner.cookies === sorted((await context.cookies(url)).map(({ name, value }) => `${name}=${value}`));
}

function sorted(cookies) {
  return cookies.toSorted().join('; ');
}

// lifetime returns the seconds for which a shared cache may use an answer, or NaN (RFC 9111, section 4.2).
function lifetime(headers) {
  const directives = new Map(list(headers['cache-control'] ?? headers.pragma).map((directive) => directive.split('=')));
  if (['no-store', 'no-cache', 'private'].some((name) => directives.has(name))) return 0;
  const date = Date.parse(headers.date) || Date.now();
  let seconds = directives.get('s-maxage') ?? directives.get('max-age');
  if ('expires' in headers) seconds ??= (Date.parse(headers.expires) - date) / 1000;
  if (!directives.has('must-revalidate')) seconds ??= (date - Date.parse(headers['last-modified'])) / 1000 / 10; // as browsers guess it
  return seconds - (headers.age ?? 0);
}

function list(header = '') {
  return header.toLowerCase().split(/[,\n]/).map((item) => item.trim()).filter(Boolean);
}
