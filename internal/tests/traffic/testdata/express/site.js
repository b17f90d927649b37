// A site behind express-rate-limit with its default headers:  node site.js REQUESTS MILLISECONDS
// It prints its port. /refusals has the number of requests that the limiter has refused.
const [limit, windowMs] = process.argv.slice(2).map(Number);
const app = require("express")();
let refusals = 0;

app.get("/refusals", (req, res) => res.send(String(refusals)));
app.use(require("express-rate-limit").rateLimit({
  limit,
  windowMs,
  handler: (req, res) => {
    refusals++;
    res.sendStatus(429);
  },
}));
app.use((req, res) => setTimeout(() => res.send(`page ${req.path}`), 50));
const server = app.listen(0, "127.0.0.1", () => console.log(server.address().port));
