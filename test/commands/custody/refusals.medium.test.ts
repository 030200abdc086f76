/** What a person or a program sees when custodians refuse an operation: on the command line, as an SSH agent, with Vault's API and in age. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";

import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { ageIdentity, encodeStanza } from "../../../src/custody/core/age-format.js";
import { parseHours } from "../../../src/custody/core/hours.js";
import { type KeyPolicy, OPERATION } from "../../../src/custody/core/policy.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { sshPublicKey, sshString } from "../../../src/custody/core/ssh-format.js";
import type { HttpListener } from "../../../src/base/net/http-listener.js";
import { unwrapForAge } from "../../../src/custody/age/age-plugin.js";
import { createKey, usableRecord } from "../../../src/custody/client/custody-keys.js";
import { offeredKeys } from "../../../src/custody/ssh/offered-keys.js";
import { type RunningAgent, startSshAgent } from "../../../src/custody/ssh/ssh-agent.js";
import { TransitKeys } from "../../../src/custody/vault/keys.js";
import { startTransitServer } from "../../../src/custody/vault/server.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import {
  type CustodianServer,
  newKey,
  openKeysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { KEEPER } from "../../custody/client/keeper.js";

const DAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
/** A day of the week that is neither today nor next to it. */
const another = DAYS[(new Date().getUTCDay() + 3) % 7] as string;
const FAILURE = "0000000105";

describe("refusals of custodians", () => {
  let folder: string;
  let servers: CustodianServer[];
  let client: Awaited<ReturnType<typeof openKeysClient>>;
  let other: typeof client;
  let agent: RunningAgent;
  let vault: HttpListener;
  let token: string;
  let log = "";

  const run = (by: string, ...words: readonly string[]) =>
    swarmkeepInProcess(["keys", ...words, "--data", join(folder, by)]);
  const create = (name: string, policy: Partial<KeyPolicy>, kind: "ed25519" | "x25519" = "ed25519") =>
    createKey(client, name, { ...newKey(servers, 2, client.folder.identity.pin, policy), kind });

  before(async () => {
    folder = await scratchFolder();
    for (const one of ["client", "other"])
      expect((await run(one, "init", "--fast-keystore", "--recovery-recipient", KEEPER)).code).to.equal(0);
    [client, other] = await Promise.all([
      openKeysClient(join(folder, "client"), PASSPHRASE),
      openKeysClient(join(folder, "other"), PASSPHRASE),
    ]);
    servers = await startCustodians(folder, 3, [client.pin]);
    await writeFile(join(folder, "release"), "a release");
    await create("narrow", { operations: [OPERATION.sshSignature] });
    await create("limited", { dailyLimit: 1 });
    await create("closed", { hours: [parseHours(another)] }, "x25519");
    const named = servers.map(({ identity: { pin }, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`);
    const shared = ["--user", other.pin, "--approvals", "1", "--hours", "any", "--custodian", ...named];
    expect((await run("client", "create", "shared", ...shared)).code).to.equal(0);
    const logger = createLogger({ name: "test", level: "info", destination: { write: (line) => void (log += line) } });
    agent = await startSshAgent({
      path: join(folder, "agent.sock"),
      ...(await offeredKeys(client, { names: ["narrow", "limited"], log: logger })),
      log: logger,
    });
    const tokens = join(folder, "vault-tokens");
    vault = await startTransitServer({ port: 0, keys: new TransitKeys(client, undefined), tokens, log: logger });
    token = (await readFile(tokens, "utf8")).trim();
  });
  after(async () => {
    await agent?.stop();
    await vault?.close();
    for (const one of [client, other]) one?.close();
    for (const one of servers ?? []) await one.stop();
    await removeScratchFolders();
  });

  it("are sentences with a code and a remedy on the command line", async () => {
    const file = join(folder, "release");
    expectSentence(await run("client", "sign", "missing", file), "usage", "key-unknown");
    expectSentence(await run("client", "sign", "narrow", file), "refused", "custody-operation");
    expect((await run("client", "sign", "limited", file)).code).to.equal(0);
    for (let i = 0; i < 2; i++) await run("client", "sign", "limited", file);
    expectSentence(await run("client", "sign", "limited", file), "refused", "custody-quota");
  });

  it("are failures of an SSH agent, whose log has the reason", async () => {
    const ask = async (key: Uint8Array): Promise<string> => {
      const socket = connect(agent.path);
      const flags = new Uint8Array(4);
      const request = concatBytes(Uint8Array.of(13), sshString(sshPublicKey(key)), sshString("an invoice"), flags);
      socket.write(sshString(request));
      const [answer] = (await once(socket, "data")) as [Buffer];
      socket.destroy();
      return answer.toString("hex");
    };
    const keyOf = async (name: string): Promise<Uint8Array> => (await usableRecord(client.folder, name)).keys.ed25519;
    expect(await ask(new Uint8Array(32))).to.equal(FAILURE);
    expect(log).to.include("does not offer this key");
    expect(await ask(await keyOf("narrow"))).to.equal(FAILURE);
    expect(log).to.include("custody-operation");
    expect(await ask(await keyOf("limited"))).to.equal(FAILURE);
    expect(log).to.include("custody-quota");
  });

  it("have the form and the status of Vault's errors", async () => {
    const post = async (path: string, body: object): Promise<[number, string]> => {
      const answer = await fetch(`http://127.0.0.1:${vault.port}/v1/transit/${path}`, {
        method: "POST",
        headers: { "x-vault-token": token },
        body: JSON.stringify(body),
      });
      const { errors, ...rest } = (await answer.json()) as { errors: string[]; data?: { ciphertext: string } };
      return [answer.status, errors?.join() ?? rest.data?.ciphertext ?? ""];
    };
    const input = Buffer.from("an invoice").toString("base64");
    const [, ciphertext] = await post("encrypt/closed", { plaintext: input });
    for (const [path, body, reason] of [
      ["sign/missing", { input }, "not found"],
      ["sign/narrow", { input }, "custody-operation"],
      ["sign/limited", { input }, "custody-quota"],
      ["decrypt/closed", { ciphertext }, "custody-hours"],
      ["sign/shared", { input }, "custody-unapproved"],
    ] as const) {
      const [status, message] = await post(path, body);
      expect(message, path).to.include(reason);
      expect(status, path).to.be.within(400, 404);
    }
  });

  it("are messages of age's plugin", async () => {
    const record: KeyRecord = await usableRecord(client.folder, "closed");
    const sent: string[] = [];
    const share = Buffer.from(x25519.getPublicKey(new Uint8Array(32).fill(9)))
      .toString("base64")
      .replace("=", "");
    async function* input(): AsyncGenerator<Uint8Array> {
      const commands = [
        { words: ["add-identity", ageIdentity(record)], body: new Uint8Array() },
        { words: ["recipient-stanza", "0", "X25519", share], body: new Uint8Array(32) },
        { words: ["done"], body: new Uint8Array() },
        { words: ["ok"], body: new Uint8Array() },
      ];
      for (const one of commands) yield Buffer.from(encodeStanza(one));
    }
    await unwrapForAge({
      input: input(),
      write: (text) => void sent.push(text),
      open: async () => ({ ...client, close: () => undefined }),
    });
    const [head = "", ...body] = (sent[0] ?? "").trimEnd().split("\n");
    expect(head).to.equal("-> msg");
    expect(Buffer.from(body.join(""), "base64").toString()).to.include("(custody-hours)");
  });

  it("await approvals, which others give with their own copy of the file, and are in the audit", async () => {
    const file = join(folder, "release");
    expect((await run("client", "show", "shared", "--out", join(folder, "shared.cbor"))).code).to.equal(0);
    expect((await run("other", "add", "shared", join(folder, "shared.cbor"))).code).to.equal(0);
    expectSentence(await run("client", "sign", "shared", file), "refused", "custody-unapproved");
    expect((await run("other", "approve", "shared")).stdout)
      .to.include("sign")
      .and.to.include(client.pin.slice(0, 16));
    expect((await run("other", "approve", "shared", file)).stdout).to.match(/^approved/);
    expect((await run("client", "sign", "shared", file)).code).to.equal(0);
    expectSentence(await run("client", "sign", "shared", file), "refused", "custody-unapproved");

    const { stdout } = await run("other", "audit", "shared", "--since", "1h", "--json");
    const { events, findings } = JSON.parse(stdout) as { events: Record<string, unknown>[]; findings: unknown[] };
    expect(findings).to.deep.equal([]);
    const signed = events.filter(({ action, refusal }) => action === "sign" && refusal === undefined);
    expect(signed.map(({ user }) => user)).to.deep.equal([`0x${client.pin}`]);
    expect((await run("other", "audit", "shared")).stdout).to.include("The logs are complete and agree.");
    expectSentence(await run("other", "audit", "shared", "--since", "2026-31-12"), "usage", "bad-time");
    expectSentence(await run("other", "audit", "shared", "--to-ledger"), "usage", "no-directory");
  });
});
