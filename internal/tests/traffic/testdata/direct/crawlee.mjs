// crawlee.mjs URL... fetches pages, and prints each status.
import { CheerioCrawler, log } from "@crawlee/cheerio";

log.setLevel(log.LEVELS.OFF);
const crawler = new CheerioCrawler({
  additionalMimeTypes: ["text/plain"],
  maxRequestRetries: 0, // they would hide a lost page
  requestHandler: ({ response }) => console.log(response.statusCode),
  failedRequestHandler: (_, error) => console.log(error.message),
});
await crawler.run(process.argv.slice(2));
