/** examples/nginx-mirror.conf in nginx, under the usual soft limit of open files, in front of four stand-ins for validators. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { Agent, type Server, type ServerResponse, createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { messageOf } from "../../src/base/net/caching.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withTool } from "../tools.js";
import { seconds, systemClock } from "../../src/base/runtime/clock.js";
import { fileAnswer } from "../../src/ca/node/revocation/x509-routes.js";

const EXAMPLE = readFileSync(new URL("../../examples/nginx-mirror.conf", import.meta.url), "utf8");
const DEVICES = IS_LONG_RUN ? 10_000 : 1_100;
/** A device waits 3 s. The short form allows for a busy machine, and still ends before nginx's default of 60 s. */
const PATIENCE_MILLISECONDS = IS_LONG_RUN ? 3_000 : 30_000;
/** Whole lists that outlast the test, and that expire in it. */
const SECONDS_LEFT = new Map([
  ["/crl/mesh.crl", 3_600],
  ["/crl/mesh-delta.crl", 13],
]);

/** Answers with a validator's headers, but has the cache ask again after 1 s instead of 10. */
function sendWhole(response: ServerResponse, left: number): void {
  const file = { content: new Uint8Array(), etag: '"1"', until: seconds(systemClock) + left };
  const answer = { ...fileAnswer(file, ""), type: "text/plain", maximumAge: 1 };
  response.writeHead(200, messageOf(answer, response.req, "plain").headers).end("list");
}

describe("the example mirror", function () {
  this.timeout(300_000);

  it("gives up on a validator early enough to ask another one within a device's 3 s", () => {
    for (const name of ["connect", "read"]) {
      const [, number, unit] = new RegExp(`proxy_${name}_timeout (\\d+)(m?s);`).exec(EXAMPLE) ?? [];
      expect(Number(number) * (unit === "s" ? 1000 : 1), name).to.be.at.most(1_500);
    }
  });

  withTool("nginx", "nginx", () => {
    const devices = Array.from({ length: DEVICES }, () => new Agent({ keepAlive: true }));
    let validators: Server[];
    let nginx: ChildProcess;
    let [port, isFirstSilent, unanswered] = [0, false, 0];

    /** Resolves with the status, and whether the connection was already open. */
    const ask = (since: string, agent: Agent | false): Promise<string> =>
      new Promise((resolve, reject) => {
        const signal = AbortSignal.timeout(PATIENCE_MILLISECONDS);
        const request = get(`http://127.0.0.1:${port}/crl/mesh.crl?since=${since}`, { agent, signal }, (answer) =>
          answer.resume().on("end", () => resolve(`${answer.statusCode} ${request.reusedSocket ? "kept" : "new"}`)),
        ).on("error", reject);
      });

    async function answersOfAll(since: (device: number) => string): Promise<string[]> {
      const answers = new Set<string>();
      await inParallel([...devices.entries()], 200, async ([i, agent]) => void answers.add(await ask(since(i), agent)));
      return [...answers];
    }

    before(async () => {
      validators = [0, 1, 2, 3].map((i) =>
        createServer(({ url = "" }, response) => {
          const left = SECONDS_LEFT.get(url);
          if (left !== undefined) sendWhole(response, left);
          else if (i === 0 && isFirstSilent) unanswered++;
          else response.writeHead(200, { "cache-control": "public, max-age=10" }).end("list");
        }).listen(0, "127.0.0.1"),
      );
      await Promise.all(validators.map((one) => once(one, "listening")));
      const servers = validators.map((one) => `server 127.0.0.1:${(one.address() as AddressInfo).port};`);
      const folder = await scratchFolder();
      [port = 0] = await freePorts(1);
      chmodSync(folder, 0o755);
      const config = EXAMPLE.replace("server 127.0.0.1:7480;", servers.join(" ")).replace(":8080", `:${port}`);
      writeFileSync(join(folder, "nginx.conf"), config);
      const command = 'ulimit -Sn 1024; exec nginx -e stderr -p "$0" -c nginx.conf -g "daemon off;"';
      nginx = spawn("sh", ["-c", command, folder], { stdio: "ignore" });
      await eventually("nginx answers", () => ask("0", false));
    });

    after(async () => {
      for (const agent of devices) agent.destroy();
      for (const one of validators) one.close().closeAllConnections();
      if (nginx.kill()) await once(nginx, "exit");
      await removeScratchFolders();
    });

    it("keeps a connection open for each of more devices than the usual limit of files", async () => {
      expect(await answersOfAll(() => "a")).to.deep.equal(["200 new"]);
    });

    it("answers all of them in time while one of four validators is silent", async () => {
      isFirstSilent = true;
      // None of these lists is in the cache.
      expect(await answersOfAll((device) => `b-${device % 12}`)).to.deep.equal(["200 kept"]);
      expect(unanswered).to.be.greaterThan(0);
    });

    it("keeps a list while it is cut off, but only until that expires", async () => {
      const statusOf = async (path: string) =>
        (await fetch(`http://127.0.0.1:${port}${path}`, { method: "HEAD" })).status;
      for (const path of SECONDS_LEFT.keys()) expect(await statusOf(path)).to.equal(200);
      for (const one of validators) one.close().closeAllConnections();
      await eventually(
        "the list has expired",
        async () => (await statusOf("/crl/mesh-delta.crl")) === 502 || undefined,
      );
      expect(await statusOf("/crl/mesh.crl")).to.equal(200);
    });
  });
});
