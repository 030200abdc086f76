/** A validator's routes without TLS behind Squid as a forward proxy, and behind nginx with the example of a mirror. */
import { once } from "node:events";
import { type IncomingMessage, get } from "node:http";
import { buffer } from "node:stream/consumers";

import { expect } from "chai";

import { type FileRoute, startPlainServer } from "../../../../src/base/net/plain-server.js";
import { FakeClock, seconds, systemClock } from "../../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { ROOTS_HEADER } from "../../../../src/ca/core/roots/root-history.js";
import { meshAuthority, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../../../src/ca/core/x509/x509-crl.js";
import { revocationRoutes } from "../../../../src/ca/node/public-routes.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { cacheableAnswer } from "../../../../src/ca/node/revocation/x509-routes.js";
import { documentFile } from "../../../../src/ca/node/roots/root-documents.js";
import { closeAll, onClose, serve } from "../../../base/net/server-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { MIRROR, Programs } from "../../../e2e/tls-programs.js";
import { eventually } from "../../../e2e/waiting.js";
import { lastingPort } from "../../../ports.js";
import { withTool } from "../../../tools.js";
import { groupSign, meshId, trust } from "../../core/fixtures.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: "http://127.0.0.1/crl/mesh.crl" });
const ROOT_CRL = "/crl/mesh-root.crl";
/** One route for each way in which routes make their answers. */
const PATHS = [CA_PATH.crl, CA_PATH.bundle, ROOT_CRL];
const DAY = 86_400;
/** The validator runs in this process, which can stall for longer than the example's 1.5 s. */
const PATIENT_MIRROR = MIRROR.replace(/(proxy_(?:connect|read)_timeout) \w+;/g, "$1 60s;");

/** Serves files on both ports. All its lists have one date, which lies before the requests. */
class Validator {
  readonly #issued = seconds(systemClock) - 60;
  readonly clock = new FakeClock(1000 * this.#issued);
  readonly roots: { signed?: { sequence: number } | undefined } = {};
  readonly ports = { main: 0, plain: 0 };
  content: Uint8Array = new Uint8Array();
  /** The number of requests for each path that have passed the cache. */
  readonly asked = new Map<string, number>();
  #files!: X509Files;
  #number = 0;

  async start(): Promise<void> {
    const folder = await openDataFolder(await scratchFolder(), "validator");
    onClose(() => folder.close());
    this.#files = await X509Files.open(folder);
    const routes = [
      ...revocationRoutes({ files: this.#files, heads: {}, roots: this.roots } as never, this.clock),
      { path: CA_PATH.bundle, handle: () => cacheableAnswer(this.content) },
      documentFile(ROOT_CRL, "application/pkix-crl", () => [this.content, { nextUpdate: this.#issued + DAY } as never]),
    ].map((route: FileRoute): FileRoute => ({
      path: route.path,
      handle: async (request) => {
        this.asked.set(route.path, (this.asked.get(route.path) ?? 0) + 1);
        // Has caches ask again after 2 s instead of 10.
        return { ...(await route.handle(request)), maximumAge: 2 };
      },
    }));
    // Squid has the files of earlier tests under their ports, which the system could give out again.
    const plain = await startPlainServer({ host: "127.0.0.1", port: await lastingPort(), routes, log: silentLogger });
    onClose(() => plain.close());
    const open = routes.map((route) => ({ ...route, method: "GET" as const, allowsPlain: true }));
    const { server } = await serve({ routes: open, plainRoutes: true, port: await lastingPort() });
    Object.assign(this.ports, { main: server.port, plain: plain.port });
  }

  /** Changes the content of all routes, but not its length. */
  async change(): Promise<void> {
    const times = { thisUpdate: this.#issued, nextUpdate: this.#issued + DAY };
    const tbs = crlToSign({ number: ++this.#number, base: undefined, ...times, entries: [] }, authority);
    this.content = signedBySwarm(tbs, groupSign(COSE_ALG.eddsa, tbs));
    await this.#files.put("crl", this.content);
  }
}

interface Fetched {
  readonly status: number | undefined;
  readonly roots: unknown;
  readonly body: Uint8Array;
}
type Fetch = (path: string) => Promise<Fetched>;

async function fetched(address: string, path: string): Promise<Fetched> {
  const [answer] = (await once(get(`http://${address}`, { path, agent: false }), "response")) as [IncomingMessage];
  return { status: answer.statusCode, roots: answer.headers[ROOTS_HEADER], body: new Uint8Array(await buffer(answer)) };
}

const CACHES: Record<string, (programs: Programs) => Promise<(port: number) => Promise<Fetch>>> = {
  async squid(programs) {
    const { address } = await programs.squid();
    return async (port) => (path) => fetched(address, `http://127.0.0.1:${port}${path}`);
  },
  nginx: async (programs) => async (port) => {
    const { host } = new URL(await programs.mirror(port, "", PATIENT_MIRROR));
    return (path) => fetched(host, path);
  },
};

for (const [cache, start] of Object.entries(CACHES)) {
  withTool(cache, `a validator behind ${cache}`, () =>
    describe(`a validator behind ${cache}`, function () {
      this.timeout(120_000);
      const programs = new Programs();
      let through: (port: number) => Promise<Fetch>;
      let validator: Validator;

      before(async () => void (through = await start(programs)));
      beforeEach(() => (validator = new Validator()).start());
      afterEach(closeAll);
      after(() => programs.stop().then(removeScratchFolders));

      /** Fetches until the cache has asked the validator again. Returns all answers. */
      async function untilAsked(fetch: Fetch, path: string): Promise<Fetched[]> {
        const [before, answers] = [validator.asked.get(path), [] as Fetched[]];
        return eventually(`${cache} asks for ${path}`, async () => {
          answers.push(await fetch(path));
          return validator.asked.get(path) === before ? undefined : answers;
        });
      }

      it(`${cache} gives each request to the main port the newest file, also of many changes in a second`, async () => {
        const fetch = await through(validator.ports.main);
        for (let change = 0; change < 4; change++) {
          await validator.change();
          for (let device = 0; device < 6; device++)
            for (const path of PATHS)
              expect(await fetch(path), path).to.deep.include({ status: 200, body: validator.content });
        }
      });

      it(`${cache} keeps whole files of the plain port, and has a changed one as soon as it asks again`, async () => {
        const fetch = await through(validator.ports.plain);
        await validator.change();
        const old = { status: 200, roots: undefined, body: validator.content };
        const each = (check: (path: string) => Promise<void>) => Promise.all(PATHS.map(check));
        await each(async (path) => {
          const answers = [await fetch(path), ...(await untilAsked(fetch, path)), await fetch(path)];
          for (const answer of answers) expect(answer, path).to.deep.equal(old);
        });
        await validator.change();
        await each(async (path) => {
          const answers = await untilAsked(fetch, path);
          for (const answer of [answers.pop(), await fetch(path)])
            expect(answer, path).to.deep.equal({ ...old, body: validator.content });
          for (const answer of answers) expect(answer, path).to.deep.equal(old);
        });
      });

      it(`${cache} passes on changed and removed headers about the root, although the file is the same`, async () => {
        await validator.change();
        for (const port of Object.values(validator.ports)) {
          const fetch = await through(port);
          for (const sequence of [1, 2, undefined]) {
            validator.roots.signed = sequence === undefined ? undefined : { sequence };
            expect((await untilAsked(fetch, CA_PATH.crl)).at(-1)?.roots).to.equal(sequence?.toString());
          }
        }
      });

      it(`${cache} stores no refusal of either port`, async () => {
        const both = await Promise.all(Object.values(validator.ports).map(through));
        for (const fetch of both) expect((await fetch(CA_PATH.crl)).status).to.equal(503);
        await validator.change();
        for (const fetch of both) expect((await fetch(CA_PATH.crl)).body).to.deep.equal(validator.content);
      });

      it(`${cache} does not hide behind its copy that the main port refuses an expired list, or is down`, async () => {
        const fetch = await through(validator.ports.main);
        await validator.change();
        for (const path of PATHS) expect((await fetch(path)).status).to.equal(200);
        await validator.clock.advance(1000 * DAY);
        expect((await fetch(CA_PATH.crl)).status).to.equal(503);
        await closeAll();
        for (const path of PATHS) expect((await fetch(path)).status, path).to.be.oneOf([502, 503, 504]);
      });

      // The example tells nginx to keep bundles, and test/deploy/mirror.medium.test.ts shows it with lists.
      if (cache === "squid") {
        it("squid keeps a valid list of a plain port that is down, but no bundle", async () => {
          const fetch = await through(validator.ports.plain);
          await validator.change();
          for (const path of PATHS) await fetch(path);
          await closeAll();
          await eventually("the bundle is gone", async () => (await fetch(CA_PATH.bundle)).status !== 200 || undefined);
          expect((await fetch(CA_PATH.crl)).body).to.deep.equal(validator.content);
        });
      }
    }),
  );
}
