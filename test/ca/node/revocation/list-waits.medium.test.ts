/** The requests that a validator holds until its list changes. */
import { execFileSync } from "node:child_process";

import { expect } from "chai";

import { type Client, createClient } from "../../../../src/base/net/client.js";
import { plainServer } from "../../../../src/base/net/http-listener.js";
import { httpRequest } from "../../../../src/base/net/http-request.js";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "../../../../src/base/net/server-limits.js";
import { ownTurn } from "../../../../src/base/runtime/pace.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { Mirror } from "../../../../src/device/mesh/mirrors.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { type ListServer, ListServers } from "../../../device/revocation/list-servers.js";
import { eventually } from "../../../e2e/waiting.js";
import { codeOf } from "../../../errors.js";
import { withTool } from "../../../tools.js";

describe("requests that wait for another list", () => {
  let all: ListServers;
  let server: ListServer;
  let client: Client;

  async function start(limits: Partial<ServerLimits> = {}): Promise<void> {
    all = await ListServers.start(limits);
    await all.publish();
    server = all.servers[0] as ListServer;
    client = createClient({ endpoint: server.tls, trust: { kind: "unverified" }, timeoutMilliseconds: 60_000 });
  }
  const pathOf = (wait: number | string, { files } = server): string =>
    `${CA_PATH.crl}?since=${files.get("crl")?.history?.name}&wait=${wait}`;
  /** Resolves with whether the answer has changes. */
  const ask = async (path = pathOf(270), signal = new AbortController().signal): Promise<boolean> =>
    (await client.request({ method: "GET", path, signal, isHeld: true })).body.length > 0;
  const untilHeld = (count: number): Promise<true> =>
    eventually(`${count} are held`, () => all.pass(0.25).then(() => server.held === count || undefined), 30);
  async function change(): Promise<void> {
    await all.pass(1);
    await all.publish();
    await all.pass(1);
  }

  afterEach(async () => {
    client.close();
    await all.close();
  });
  after(removeScratchFolders);

  it("end after five minutes at most, and need a number of seconds", async () => {
    await start();
    const answer = ask(pathOf(999_999));
    await untilHeld(1);
    await all.pass(270, 270);
    expect(server.held).to.equal(1);
    await all.pass(30, 30);
    expect(await answer).to.equal(false);
    for (const wait of ["", "-1", "soon", "1e3"]) expect(await codeOf(ask(pathOf(wait)))).to.equal("bad-request");
  });

  it("are answered at once if the client lacks the list, and held if the validator does", async () => {
    await start();
    const [old, ahead] = [pathOf(270), all.servers[1]];
    server.withholds = true;
    await change();
    const answer = ask(pathOf(270, ahead));
    await untilHeld(1);
    server.withholds = false;
    await change();
    expect([await answer, await ask(old)]).to.deep.equal([true, true]);
  });

  it("take neither slots, connections nor the rate of their address from others", async () => {
    await start({
      inFlight: 2,
      connections: 3,
      connectionsPerAddress: 3,
      requestsPerAddress: 3,
      windowMilliseconds: 1e12,
    });
    const answers: Promise<boolean>[] = [];
    while (answers.length < 6) await untilHeld(answers.push(ask()));
    expect(await ask(CA_PATH.crl)).to.equal(true);
    await change();
    expect(await Promise.all(answers)).to.deep.equal(answers.map(() => true));
  });

  it("are not ended by the timeout for silent connections", async () => {
    await start();
    const timeouts: unknown[] = [];
    const limits = { ...DEFAULT_SERVER_LIMITS, headerBytes: 8_192, silenceMilliseconds: 60_000 };
    const bare = plainServer(limits, ({ socket }, response) => {
      const note = async (): Promise<void> => void timeouts.push(socket.timeout);
      void bare.connections
        .hold(socket, note)
        .then(note)
        .then(() => response.end());
    });
    const listener = await bare.listen("127.0.0.1", 0);
    await httpRequest(`http://127.0.0.1:${listener.port}`, { maximumBytes: 1, milliseconds: 60_000 }).finally(
      listener.close,
    );
    expect(timeouts).to.deep.equal([0, 60_000]);
  });

  for (const limit of ["waiting", "waitingPerAddress"]) {
    it(`are answered at once beyond the limit ${limit}, until a client leaves`, async () => {
      await start({ [limit]: 2 });
      const leave = new AbortController();
      const [first, second] = [ask(pathOf(270), leave.signal).catch(() => "left"), ask()];
      await untilHeld(2);
      expect(await ask()).to.equal(false);
      leave.abort();
      await untilHeld(1);
      const third = ask();
      await untilHeld(2);
      await change();
      expect(await Promise.all([first, second, third])).to.deep.equal(["left", true, true]);
    });
  }

  withTool("ss", "TCP", () => {
    it("probes their connections, to members and to mirrors", async () => {
      await start();
      const limits = { maximumBytes: 1_000, milliseconds: 60_000, isHeld: true };
      const answers = [ask(), httpRequest(`http://127.0.0.1:${server.plain.port}${pathOf(270)}`, limits)];
      await untilHeld(2);
      for (const { port } of [server.tls, server.plain])
        expect(execFileSync("ss", ["-tnoH", `dport = :${port}`], { encoding: "utf8" })).to.match(
          /keepalive,(1?\d|2[0-5])(\.\d+)?(sec|ms)/,
        );
      await change();
      await Promise.all(answers);
    });

    it("probes an unused connection to a mirror no more often than a waiting one", async () => {
      await start();
      const { port } = server.plain;
      const mirror = new Mirror(`http://127.0.0.1:${port}`);
      await mirror.get(CA_PATH.crl, {}, undefined);
      await ownTurn();
      const sockets = execFileSync("ss", ["-tnoH", `dport = :${port}`], { encoding: "utf8" });
      mirror.close();
      expect(sockets).to.match(/keepalive,(1\d|2[0-5])sec/);
    });
  });
});
