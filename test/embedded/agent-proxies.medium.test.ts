/** swarmkeep-lite behind tinyproxy and Squid, with a password. Both hand every request to the simulated mesh. */
import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { output } from "../../scripts/tooling/packages/files.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { Programs } from "../e2e/tls-programs.js";
import { expectNoSecret } from "../secrets.js";
import { type Ran, run, withTool } from "../tools.js";
import { hostAgent, quickClock } from "./built-agent.js";
import { FramingServer, inChunks, untilClose, withLength } from "./framing-server.js";
import { KEY } from "./simulated-proxy.js";

const PASSWORD = "blue-otter";
/** Without an IPv6 address, whose brackets tinyproxy 1.11.1 drops on the way to an upstream proxy. */
const TOKEN = tokenWith({ ...listing(LISTED.p256), addresses: ["validator-3.example:7443"] });

/** Each starts a proxy that hands all requests to a port on loopback, and returns the proxy's address. */
const PROXIES: Record<string, (programs: Programs, upstream: number) => Promise<string>> = {
  tinyproxy: (programs, upstream) =>
    programs.tinyproxy(`BasicAuth till ${PASSWORD}\nUpstream http 127.0.0.1:${upstream}`),
  async squid(programs, upstream) {
    // Squid reads the passwords under its own account.
    const shared = await scratchFolder();
    chmodSync(shared, 0o755);
    const passwords = join(shared, "passwords");
    writeFileSync(passwords, `till:${output("openssl", ["passwd", "-apr1", PASSWORD]).trim()}\n`);
    chmodSync(passwords, 0o644);
    const { address } = await programs.squid(`
      auth_param basic program /usr/lib/squid/basic_ncsa_auth ${passwords}
      acl known proxy_auth REQUIRED
      http_access allow known
      cache_peer 127.0.0.1 parent ${upstream} 0 no-query no-digest no-netdb-exchange
      never_direct allow all
      server_persistent_connections off
      cache deny all
    `);
    return address;
  },
};

for (const [name, start] of Object.entries(PROXIES)) {
  const define = (): void =>
    void describe(`swarmkeep-lite behind ${name}`, function () {
      this.timeout(600_000);
      const [server, programs] = [new FramingServer(), new Programs()];
      let [program, work, address] = ["", "", ""];
      let clock: string[];

      const file = (path: string): string => join(work, path);
      async function lite(login: string, ...words: string[]): Promise<Ran> {
        const variables = ["-i", ...clock, `http_proxy=http://${login}${address}/`, "no_proxy=<-loopback>"];
        const ran = await run("env", [...variables, program, ...words, "--verbose", `--data=${file("data")}`]);
        expectNoSecret(ran.stdout + ran.stderr, [PASSWORD]);
        return ran;
      }
      function joining(login: string): Promise<Ran> {
        for (const path of ["data", "tls"]) rmSync(file(path), { recursive: true, force: true });
        return lite(login, "join", `--token-file=${file("token")}`, `--key=${file("key")}`);
      }

      before(async () => {
        [program, work] = [hostAgent(), await scratchFolder()];
        clock = quickClock(work)(3_600);
        writeFileSync(file("token"), TOKEN);
        writeFileSync(file("key"), KEY);
        address = await start(programs, await server.start());
      });
      beforeEach(() => server.reset());
      after(async () => {
        await programs.stop();
        server.close();
        await removeScratchFolders();
      });

      it(`the agent gets its files through ${name} with a password, in each framing`, async () => {
        for (const framing of [withLength, inChunks, untilClose]) {
          server.framing = framing;
          const joined = await joining("till:blue%2Dotter@");
          expect(joined.code, joined.stderr).to.equal(0);
          const ran = await lite(`till:${PASSWORD}@`, "run", "--once", `--out=${file("tls")}`);
          expect(ran.code, ran.stderr).to.equal(0);
          expect(readFileSync(file("tls/crl.pem"), "utf8")).to.contain("X509 CRL");
        }
      });

      it(`the agent names ${name} and the password if that is missing or wrong`, async () => {
        for (const login of ["", `till:${PASSWORD}s@`]) {
          const { code, stderr } = await joining(login);
          expect(stderr).to.contain(`error: the proxy ${address} of http_proxy`).and.to.contain("user and password");
          expect(code).to.equal(5);
        }
        expect(server.requests).to.deep.equal([]);
      });

      it(`the agent names ${name} if that gets no answer from the validators`, async () => {
        server.framing = () => "";
        const { code, stderr } = await joining(`till:${PASSWORD}@`);
        expect(stderr).to.match(new RegExp(`^error: .*the proxy ${address} of http_proxy`, "m"));
        expect(code).to.equal(5);
      });
    });
  withTool("cmake", "swarmkeep-lite", () => withTool(name, `swarmkeep-lite behind ${name}`, define, "-v"));
}
