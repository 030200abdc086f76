/** The agent as its operator sets it up: tokens, mounts, TLS, health, rotation by period, and the options of the command. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { appendFile, copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "node:tls";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { httpRequest } from "../../../src/base/net/http-request.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { contextOf } from "../../../src/terminal/command.js";
import { type TransitOptions, serveTransit } from "../../../src/commands/custody/transit.js";
import { createKey, storedRecord } from "../../../src/custody/client/custody-keys.js";
import { FOLLOW_MILLISECONDS } from "../../../src/custody/vault/version-search.js";
import { TransitKeys } from "../../../src/custody/vault/keys.js";
import { UPKEEP_MILLISECONDS, startTransitServer } from "../../../src/custody/vault/server.js";
import { transitNames } from "../../../src/custody/vault/serving.js";
import { grantOf } from "../../../src/custody/vault/tokens.js";
import { WrappedAnswers } from "../../../src/custody/vault/wrapping.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { run, withTool } from "../../tools.js";
import { codeOf, keysClient, newKey } from "../client/custodian-servers.js";
import { type Agent, type Answered, ask, startAgent } from "./agent-fixture.js";

const plaintext = "eA==";

/** Reports when the server's upkeep has ended a round. */
class WatchedClock extends FakeClock {
  #onSleep = (): void => undefined;
  #asleep = new Promise<void>((resolve) => (this.#onSleep = resolve));

  override sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    this.#onSleep();
    return super.sleep(milliseconds, signal);
  }

  /** Runs one round at a later time. */
  async roundAfter(milliseconds: number): Promise<void> {
    await this.#asleep;
    this.#asleep = new Promise((resolve) => (this.#onSleep = resolve));
    this.set(this.now() + milliseconds - UPKEEP_MILLISECONDS);
    await this.advance(UPKEEP_MILLISECONDS);
    await this.#asleep;
  }
}

describe("the server of the transit API", () => {
  let agent: Agent;
  const stops: (() => unknown)[] = [];

  const post = (path: string, fields?: object): Promise<Answered> => ask(agent, "POST", path, fields);
  /** Another server, by default for the same folder. */
  const serve = async (options: Partial<Parameters<typeof startTransitServer>[0]> = {}, client = agent.client) => {
    const clock = new WatchedClock(agent.clock.now());
    const keys = new TransitKeys(client, undefined, clock);
    const server = await startTransitServer({ port: 0, keys, tokens: agent.tokens, log: silentLogger, ...options });
    stops.push(() => server.close());
    return { address: `http://127.0.0.1:${server.port}`, token: agent.token, port: server.port, clock };
  };

  before(async () => {
    agent = await startAgent();
    await post("sys/mounts/team", { type: "transit" });
    for (const path of ["transit/keys/k", "team/keys/k"]) await post(path);
  });
  afterEach(async () => {
    for (const stop of stops.splice(0).toReversed()) await stop();
  });
  after(async () => {
    await agent?.stop();
    await removeScratchFolders();
  });

  it("keeps the keys of mounts apart, and the mounts over a restart", async () => {
    const { ciphertext } = (await post("team/encrypt/k", { plaintext })).data;
    expect((await post("transit/decrypt/k", { ciphertext })).status).to.equal(400);
    const other = await serve({ mounts: ["own/keys"] });
    expect((await ask(other, "POST", "team/decrypt/k", { ciphertext })).data).to.deep.equal({ plaintext });
    expect((await ask(other, "LIST", "team/keys")).data).to.deep.equal({ keys: ["k"] });
    expect((await ask(other, "GET", "own/keys/keys/k")).status).to.equal(200);
    expect((await ask(other, "GET", "transit/keys/k")).status).to.equal(404);
    expect([...(await transitNames(agent.client.folder))]).to.include.members(["k", "k@mac", "team@@k", "team@@k@mac"]);

    expect((await ask(agent, "DELETE", "sys/mounts/team")).error).to.contain("has keys");
    expect((await post("sys/mounts/team/below", { type: "transit" })).error).to.contain("already in use");
    expect((await post("sys/mounts/a@b", { type: "transit" })).error).to.contain("invalid path");
    await post("sys/mounts/empty", { type: "transit" });
    expect((await ask(agent, "DELETE", "sys/mounts/empty")).status).to.equal(204);
    expect((await ask(agent, "GET", "sys/mounts")).data).to.have.keys("transit/", "team/");
  });

  it("limits tokens to keys and operations", async () => {
    const lines = {
      writer: "k new allow=encrypt",
      team: "team/*",
      rotator: "k allow=rotate,mount",
      reader: "allow=read",
    };
    const holder = (name: string) => ({ ...agent, token: name.padEnd(24, "-") });
    for (const [name, line] of Object.entries(lines)) await appendFile(agent.tokens, `${holder(name).token} ${line}\n`);
    const requests = [
      ["POST", "transit/encrypt/k", { plaintext }],
      ["POST", "transit/encrypt/new", { plaintext }],
      ["POST", "transit/decrypt/k"],
      ["POST", "team/encrypt/k", { plaintext }],
      ["GET", "transit/keys/k"],
      ["POST", "team/keys/k/config"],
      ["POST", "transit/keys/k/rotate", { colour: "red" }],
      ["POST", "sys/mounts/more"],
      ["POST", "transit/config/keys"],
    ] as const;
    const permitted: Record<string, string[]> = {};
    for (const name of Object.keys(lines)) {
      for (const [method, path, fields] of requests) {
        if ((await ask(holder(name), method, path, fields)).status !== 403) (permitted[name] ??= []).push(path);
      }
    }
    expect(permitted).to.deep.equal({
      writer: ["transit/encrypt/k"],
      team: ["team/encrypt/k"],
      rotator: ["transit/keys/k/rotate"],
      reader: ["transit/keys/k"],
    });
    expect((await ask(holder("team"), "LIST", "transit/keys")).status).to.equal(404);
    const paths = ["transit/encrypt/k", "transit/decrypt/k"];
    const { data } = await ask(holder("writer"), "POST", "sys/capabilities-self", { paths });
    expect(Object.values(data)).to.deep.equal([["update"], ["deny"]]);

    const misspelt = join(agent.path, "misspelt");
    await writeFile(misspelt, `${agent.token} allow=encrpyt\n`, { mode: 0o600 });
    expect(await codeOf(grantOf(misspelt, agent.token))).to.equal("token-operation");
    await writeFile(misspelt, `${agent.token} k alow=encrypt\n`);
    expect(await codeOf(grantOf(misspelt, agent.token))).to.equal("token-operation");
    await writeFile(misspelt, `${agent.token} k # owner=shop\n`);
    expect((await grantOf(misspelt, agent.token))?.permits("decrypt", "k")).to.equal(true);
  });

  it("knows a key as its own although its creation has failed before the key of its codes", async () => {
    const { client, custodians } = agent;
    const sharing = newKey(custodians, 2, client.folder.identity.pin);
    const keys = new TransitKeys(client, async (name, kind) => {
      await createKey(client, name, { ...sharing, kind });
      throw new Error("interrupted");
    });
    expect(await keys.create("half", "ed25519").catch(String)).to.include("interrupted");
    expect([...(await transitNames(client.folder))]).to.include("half");
  });

  it("keeps room for the wrapped answers of other tokens", () => {
    const wrapped = new WrappedAnswers(new FakeClock());
    const answer = { status: 200, body: { data: "x".repeat(20 << 20) } };
    const wrap = (token: string) => wrapped.wrap(answer, "transit/random", 60, token).body?.["wrap_info"];
    const first = wrap("greedy") as { token: string };
    expect(() => wrap("greedy")).to.throw("too many wrapped responses");
    expect(wrap("other")).to.have.property("token");
    wrapped.unwrap(first.token);
    expect(wrap("greedy")).to.have.property("token");
  });

  it("rotates a key when its period has passed, and refuses damaged settings", async () => {
    await post("transit/keys/timed", { type: "hmac", auto_rotate_period: "2h" });
    const other = await serve();
    const latestAfter = async (minutes: number): Promise<unknown> => {
      await other.clock.roundAfter(minutes * 60_000);
      return (await ask(other, "GET", "transit/keys/timed")).data["latest_version"];
    };
    expect([await latestAfter(119), await latestAfter(1), await latestAfter(119)]).to.deep.equal([1, 2, 2]);

    await writeFile(join(agent.client.folder.path, "transit/keys/timed.json"), '{"id": ""}');
    expect((await post("transit/hmac/timed", { input: "" })).error).to.contain("(transit-settings)");
  });

  it("gives a wrapped answer only within its time", async () => {
    const wrap = async (): Promise<unknown> => {
      const { body } = await ask(agent, "POST", "transit/datakey/plaintext/k", {}, { "x-vault-wrap-ttl": "10s" });
      expect(body["data"]).to.equal(null);
      return (body["wrap_info"] as { token: string }).token;
    };
    for (const [later, status] of [
      [9_999, 200],
      [10_000, 400],
    ] as const) {
      const token = await wrap();
      await agent.clock.advance(later);
      expect((await post("sys/wrapping/unwrap", { token })).status).to.equal(status);
    }
  });

  it("follows the rotations of another customer's key", async () => {
    const second = await keysClient(join(agent.path, "second"));
    stops.push(() => second.close());
    const users = [agent.client.folder.identity.pin, second.folder.identity.pin];
    const key = newKey(agent.custodians, 2, second.folder.identity.pin, { users });
    const record = await createKey(agent.client, "shared", { ...key, kind: "x25519" });
    await second.folder.write("shared", { record, pending: undefined, unfinished: undefined });
    const other = await serve({}, second);
    const encrypted = async (): Promise<Answered["data"]> =>
      (await ask(other, "POST", "transit/encrypt/shared", { plaintext })).data;
    expect(await encrypted()).to.include({ key_version: 1 });

    await post("transit/keys/shared/rotate");
    const { data } = await post("transit/encrypt/shared", { plaintext });
    expect((await ask(other, "POST", "transit/decrypt/shared", data)).data).to.deep.equal({ plaintext });
    await post("transit/keys/shared/rotate");
    await other.clock.advance(FOLLOW_MILLISECONDS);
    expect(await encrypted()).to.include({ key_version: 3 });
  });

  it("is unhealthy while a key has too few custodians", async () => {
    const states: unknown[] = [];
    const look = async (): Promise<void> => {
      await agent.clock.advance(1_000);
      const [health, seal] = [await ask(agent, "GET", "sys/health"), await ask(agent, "GET", "sys/seal-status")];
      states.push([health.status, seal.body["sealed"]]);
    };
    const away = agent.custodians.slice(0, 2);
    for (const one of away) await one.stop().then(look);
    expect((await ask(agent, "GET", "sys/health?sealedcode=299")).status).to.equal(299);
    for (const one of away) await one.start();
    await look();
    expect(states).to.deep.equal([
      [200, false],
      [503, true],
      [200, false],
    ]);
  });

  it("gives new keys the users, policy and repair of the command's options", async () => {
    const user = "ab".repeat(32);
    const custodian = agent.custodians.map(({ identity, endpoint }) => `${bytesToHex(identity.pin)}@${endpoint}`);
    const options = { vault: "127.0.0.1:0", vaultMount: ["kms/"], custodian, user: [user], daily: "7", refresh: "30d" };
    const served = await serveTransit(contextOf({}), { ...options, allow: ["ssh-login"] }, agent.client, silentLogger);
    stops.push(() => served?.stop());
    await ask({ address: served?.vault.address ?? "", token: agent.token }, "POST", "kms/encrypt/ruled", { plaintext });
    for (const name of ["ruled", "ruled@mac"]) {
      const { policy, mandate } = (await storedRecord(agent.client.folder, name)).plan;
      expect([bytesToHex(policy.users[1] as Uint8Array), policy.dailyLimit, mandate?.refresh]).to.deep.equal([
        user,
        7,
        30 * 86_400,
      ]);
    }
  });

  it("refuses options that cannot work before it listens", async () => {
    const refusals: [TransitOptions, string][] = [
      // Not among the forms of loopback that the option knows.
      [{ vault: "[::ffff:127.0.0.1]:0" }, "transit-without-tls"],
      [{ vault: "0", vaultCert: agent.tokens }, "transit-without-tls"],
      [{ vault: "0", vaultCert: agent.tokens, vaultKey: agent.tokens }, "transit-tls"],
      [{ vaultMount: ["sops"] }, "transit-address"],
      [{ vault: "0", vaultMount: ["sys"] }, "transit-mount"],
      [{ vault: "0", vaultMount: ["a", "a/b"] }, "transit-mount"],
      [{ vault: "0", custodian: ["nobody"] }, "bad-custodian"],
    ];
    for (const [options, code] of refusals)
      expect(await codeOf(serveTransit(contextOf({}), options, agent.client, silentLogger))).to.equal(code);
  });

  withTool("openssl", "TLS of the transit API", () => {
    it("serves TLS, and a renewed certificate once its key is there too", async () => {
      const issue = async (name: string): Promise<{ certificate: string; key: string }> => {
        const [certificate, key] = [join(agent.path, `${name}.pem`), join(agent.path, `${name}.key`)];
        const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -addext subjectAltName=IP:127.0.0.1`;
        await run("openssl", [...words.split(" "), "-out", certificate, "-keyout", key]);
        return { certificate, key };
      };
      const [tls, next] = [await issue("first"), await issue("next")];
      const ca = [await readFile(tls.certificate), await readFile(next.certificate)];
      const { port, clock } = await serve({ tls });
      const request = { ca, agent: false, method: "LIST", headers: { "x-vault-token": agent.token } };
      const limits = { milliseconds: 60_000, maximumBytes: 4_096 };
      expect(await httpRequest(`https://127.0.0.1:${port}/v1/team/keys`, { ...request, ...limits })).to.include({
        status: 200,
      });

      const subjectAfter = async (file: "certificate" | "key"): Promise<string> => {
        await copyFile(next[file], tls[file]);
        await clock.roundAfter(UPKEEP_MILLISECONDS);
        const socket = connect({ host: "127.0.0.1", port, ca });
        await once(socket, "secureConnect");
        const { subject } = new X509Certificate(socket.getPeerCertificate().raw);
        socket.destroy();
        return subject;
      };
      expect([await subjectAfter("certificate"), await subjectAfter("key")]).to.deep.equal(["CN=first", "CN=next"]);
    });
  });
});
