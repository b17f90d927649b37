// Loads pages in Chromium, and prints the status, URL and title of each:
//
//   proxyfleet run --proxies proxies.txt --gateway-ask-login -- node crawl.mjs URL...
//
// Each context is a session of the gateway, so a page and all that it downloads come from one address.
import { randomUUID } from 'node:crypto';
import { chromium } from 'playwright-core';
import { Assets } from './assets.mjs';

const workers = 2;
const attempts = (outcome) => (outcome === 'rate_limited' ? 20 : 4); // for each page; the gateway needs some 429s to learn a pace
const reports = { 403: 'banned', 429: 'rate_limited' };
const assets = new Assets(64 * 1024 * 1024); // bytes

const gateway = new URL(process.env.https_proxy);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM, // or Playwright's own, if this is not set
  proxy: { server: gateway.origin }, // or page.request and route.fetch go direct, and on a desktop Chromium too
  args: [
    `--ignore-certificate-errors-spki-list=${process.env.PROXYFLEET_SPKI ?? ''}`, // for the sites of --gateway-inspect
    '--webrtc-ip-handling-policy=disable_non_proxied_udp', // or a page can send UDP from this host's address
    '--force-webrtc-ip-handling-policy=disable_non_proxied_udp', // the same for the headless shell
  ],
});

async function newSession() {
  const context = await browser.newContext({
    proxy: {
      server: gateway.origin,
      username: `session=${randomUUID()}`,
      password: decodeURIComponent(gateway.password) || 'any',
    },
  });
  context.setDefaultTimeout(90_000); // the gateway waits up to a minute for a free proxy
  await assets.share(context);
  return context.newPage();
}

// visit prints a page, and returns what to report about the proxy. Add the signs of your site's block page here.
async function visit(page, url) {
  try {
    const status = (await page.goto(url)).status();
    if (reports[status]) return reports[status];
    console.log(status, url, await page.title());
    return 'ok';
  } catch (error) {
    console.error(error.message);
    return 'failed';
  }
}

// tell calls the gateway about a page, as the session of the context.
function tell(context, what, url) {
  return context.request.post(`http://proxyfleet.invalid/${what}`, { params: { host: new URL(url).host } });
}

async function work(urls) {
  let page;
  for (const url of urls) {
    for (let attempt = 1; ; attempt++) {
      page ??= await newSession();
      const context = page.context();
      // The gateway cannot see the requests inside TLS. So the crawler waits for its turn, and reports the result.
      const turn = await tell(context, 'turn', url);
      const outcome = turn.ok() ? await visit(page, url) : (await turn.text()).trim();
      if (outcome !== 'ok') await page.close(); // or it would send its cookies from the next address
      const report = turn.ok() && (await tell(context, outcome, url));
      // At a site with a rate limit, a new session gets the first address that is free. Keep the session if you need its cookies.
      if (outcome !== 'ok' || !report.ok() || (await report.json()).paced) {
        await context.close();
        page = undefined;
      }
      if (outcome === 'ok') break;
      if (attempt >= attempts(outcome)) {
        console.error(`giving up on ${url}: ${outcome}`);
        process.exitCode = 1;
        break;
      }
    }
  }
}

const urls = process.argv.slice(2).values(); // one iterator, which the workers share
await Promise.all(Array.from({ length: workers }, () => work(urls)));
await browser.close();
