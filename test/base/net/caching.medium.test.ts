/** The bytes that both ports without TLS send to caches (RFC 9110 and 9111). */
import { connect } from "node:net";

import { expect } from "chai";

import { entityTag } from "../../../src/base/net/caching.js";
import { type FileRoute, startPlainServer } from "../../../src/base/net/plain-server.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { closeAll, onClose, serve, untilClosed } from "./server-fixture.js";

const body = Buffer.from("a list");
const ETAG = entityTag(body);
const routes: FileRoute[] = [
  { path: "/file", handle: () => ({ body, etag: ETAG, maximumAge: 10, staleSeconds: 60 }) },
  { path: "/head", handle: () => ({ body, etag: ETAG, maximumAge: 1 }) },
  { path: "/once", handle: () => ({ body }) },
  {
    path: "/missing",
    handle() {
      throw new SwarmkeepError("not yet", { kind: "network", code: "no-head", advice: "Try again." });
    },
  },
];

const PORTS = {
  "the main port": {
    controls: ["no-cache", "no-cache", "no-store"],
    async start() {
      const plain = routes.map((route) => ({ ...route, method: "GET" as const, allowsPlain: true }));
      return (await serve({ routes: plain, plainRoutes: true })).server.port;
    },
  },
  "the plain port": {
    controls: ["public, max-age=10, stale-if-error=60", "public, max-age=1, must-revalidate", "no-store"],
    async start() {
      const server = await startPlainServer({ host: "127.0.0.1", port: 0, routes, log: silentLogger });
      onClose(() => server.close());
      return server.port;
    },
  },
};

for (const [name, { start, controls }] of Object.entries(PORTS)) {
  describe(`${name} without TLS, as caches see it`, () => {
    let port: number;
    before(async () => void (port = await start()));
    after(closeAll);

    async function ask(line: string, ...fields: string[]) {
      const socket = connect(port, "127.0.0.1");
      const first = line.includes(" HTTP/") ? [line] : [`${line} HTTP/1.1`, "host: v", "connection: close"];
      socket.write([...first, ...fields, "\r\n"].join("\r\n"));
      const [head = "", text] = (await untilClosed(socket)).split("\r\n\r\n");
      const pairs = [...head.matchAll(/\n([^:]+): (.*)/g)].map(([, key = "", value = ""]) => [
        key.toLowerCase(),
        value,
      ]);
      const { date = "", ...headers } = Object.fromEntries(pairs) as Record<string, string>;
      expect(new Date(date).toUTCString(), `the date of ${line}`).to.equal(date);
      return { status: Number(head.split(" ")[1]), headers, text };
    }

    it(`${name} states how each answer may be cached, and sends no date of a file`, async () => {
      for (const [i, path] of ["/file", "/head", "/once"].entries()) {
        const { headers } = await ask(`GET ${path}`);
        expect(headers["cache-control"], path).to.equal(controls[i]);
        expect(headers).not.to.have.any.keys("expires", "last-modified", "vary");
      }
    });

    it(`${name} forbids caches to store an error, and gives its length`, async () => {
      for (const [line, wanted] of Object.entries({ "GET /missing": 503, "GET /x": 404, "PUT /file": 405, G: 400 })) {
        const { status, headers, text } = await ask(line, `if-none-match: *`);
        expect(status, line).to.equal(wanted);
        expect(headers, line).to.include({ "cache-control": "no-store", "content-length": String(text?.length) });
      }
    });

    it(`${name} answers a known entity tag with a 304 that has the headers for caches, and no length`, async () => {
      for (const method of ["GET", "HEAD"]) {
        for (const tags of [ETAG, `"other", W/${ETAG}`, "*"]) {
          expect(await ask(`${method} /file`, `if-none-match: ${tags}`), `${method} ${tags}`).to.deep.equal({
            status: 304,
            headers: { "cache-control": controls[0], etag: ETAG, connection: "close" },
            text: "",
          });
        }
      }
    });

    it(`${name} sends the whole file for any date, another tag, a range, an absolute target and HTTP/1.0`, async () => {
      const whole = await ask("GET /file");
      expect(whole).to.include({ status: 200, text: "a list" });
      const requests: [string, ...string[]][] = [
        ["GET /file", "if-modified-since: Fri, 01 Jan 2500 00:00:00 GMT"],
        ["GET /file", "if-unmodified-since: Thu, 01 Jan 1970 00:00:00 GMT"],
        ["GET /file", 'if-none-match: "other"'],
        ["GET /file", `if-match: ${ETAG}`],
        ["GET /file", "range: bytes=2-", `if-range: ${ETAG}`],
        ["GET http://v:1/file?a=b"],
        ["GET /file HTTP/1.0"],
      ];
      for (const request of requests) expect(await ask(...request), request.join()).to.deep.equal(whole);
      expect(await ask("HEAD /file")).to.deep.equal({ ...whole, text: "" });
    });

    it(`${name} refuses If-Match for another or a weak tag with 412`, async () => {
      for (const tag of ['"other"', `W/${ETAG}`]) {
        const { status, headers } = await ask("GET /file", `if-match: ${tag}`);
        expect([status, headers["cache-control"]]).to.deep.equal([412, "no-store"]);
      }
    });
  });
}
