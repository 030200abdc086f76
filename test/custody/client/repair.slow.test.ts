/** Custodians that replace one another and their shares under a mandate, without the customer. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { encodePlan, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeFinishRequest, encodeRunRequest } from "../../../src/custody/core/requests.js";
import { isSuccessor, mandatedPlan } from "../../../src/custody/core/succession.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { createKey, firstPlan, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, revokedPins, startCustodians } from "./custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const [SILENCE, REFRESH] = [3_600, 30 * 86_400];

describe("custodians of a key with a mandate", () => {
  withoutDiskSynchronisation();
  let clock: FakeClock;
  let client: Awaited<ReturnType<typeof keysClient>>;
  /** Another customer of the same custodians. */
  let stranger: typeof client;
  let servers: CustodianServer[];
  let first: KeyRecord;
  let current: KeyRecord;

  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const holdersOf = (record: KeyRecord): number[] =>
    record.plan.custodians.map(({ endpoint }) => servers.findIndex((one) => one.endpoint === endpoint));
  const signs = async (record: KeyRecord): Promise<boolean> =>
    nativeSignatures.verifyEd25519(first.keys.ed25519, MESSAGE, await client.custodians.sign(record, MESSAGE));
  /** What the customer finds when it returns. */
  const returned = async (): Promise<KeyRecord> =>
    (current = (await client.custodians.successor(current))?.record ?? current);
  const look = async (...which: readonly number[]): Promise<void> => {
    for (const i of which) await server(i).caretaker?.look();
  };

  /** Has custodian 1 lie until it is accused, and custodian 0 replace it. */
  async function replaceLiar(): Promise<void> {
    server(1).lie();
    // Reports are sent in the background, and each custodian stores its own.
    const reported = Promise.all([0, 2].map((i) => new Promise<void>((done) => (server(i).onAccused = done))));
    // Enough for the liar to be among those that sign.
    for (let i = 0; i < 6 && (await accused()).length === 0; i++) expect(await signs(current)).to.equal(true);
    await reported;
    expect(await accused()).to.include(0);
    await look(0);
    await returned();
  }
  const revoke = (i: number): void => void revokedPins.add(Buffer.from(server(i).identity.pin).toString("hex"));

  beforeEach(async () => {
    clock = new FakeClock();
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    stranger = await keysClient(join(path, "stranger"));
    servers = await startCustodians(path, 6, [client.pin, stranger.pin], clock);
    const standby = servers.slice(3).map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint }));
    const mandate = { standby, silence: SILENCE, refresh: REFRESH };
    const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
    current = first = await createKey(client, "deploy", { ...key, mandate });
  });
  afterEach(async () => {
    for (const one of [client, stranger]) one.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("replace one although another missed the end of the key's creation", async () => {
    const finish = client.custodians.finish.bind(client.custodians);
    client.custodians.finish = async (target, ...rest) =>
      target.endpoint === server(2).endpoint ? Promise.reject(new Error("lost")) : finish(target, ...rest);
    const standby = [{ pin: server(3).identity.pin, endpoint: server(3).endpoint }];
    const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
    current = first = await createKey(client, "other", { ...key, mandate: { standby, silence: SILENCE, refresh: 0 } });
    revoke(1);
    await look(0);
    expect(holdersOf(await returned())).to.deep.equal([0, 3, 2]);
    expect(await signs(current)).to.equal(true);
  });

  it("replace one that has signed a wrong part, under the same public key", async () => {
    await replaceLiar();
    expect(holdersOf(current)).to.deep.equal([0, 3, 2]);
    expect(current.keys.ed25519).to.deep.equal(first.keys.ed25519);
    expect(current.plan.mandate?.standby.map(({ endpoint }) => endpoint)).to.deep.equal([
      server(4).endpoint,
      server(5).endpoint,
    ]);
    expect(await signs(current)).to.equal(true);
    expect(await readdir(join(server(1).folder, "custody", "keys")), "of the liar").to.deep.equal([]);
  });

  it("accept no replacement without a reason of their own, and no refresh before its time", async () => {
    await replaceLiar();
    const [holder, ...others] = holdersOf(current).map(server) as [CustodianServer, ...CustodianServer[]];
    const spare = server(4);
    const target = { pin: spare.identity.pin, endpoint: spare.endpoint };
    const join = (of: CustodianServer, replaced: ReadonlyMap<number, Target>, by: Uint8Array, change = {}) => {
      const plan = { ...mandatedPlan(current, replaced, new Uint8Array(16)), ...change };
      const previous = of === spare ? { attached: encodeRecord(current) } : {};
      const body = encodeRunRequest({ plan: encodePlan(plan), step: STEP.join, messages: [], ...previous });
      return codeOf((async () => of.custodian?.run(body, by))());
    };
    const replacing = new Map([[1, target]]);
    const { pin } = holder.identity;
    expect(await join(holder, replacing, pin), "by itself").to.equal("custody-mandate");
    expect(await join(holder, replacing, others[1]?.identity.pin as Uint8Array), "by another").to.equal(
      "custody-mandate",
    );
    expect(await join(holder, replacing, client.folder.identity.pin), "by the customer").to.equal("custody-approval");
    expect(await join(holder, new Map(), pin), "too early").to.equal("custody-mandate");
    // Neither a lower threshold nor another policy nor a stranger, whoever asks.
    await clock.advance(REFRESH * 1_000);
    expect(await join(holder, new Map(), pin, { policy: { ...current.plan.policy, dailyLimit: 5 } })).to.equal(
      "custody-mandate",
    );
    expect(await join(holder, new Map(), pin, { threshold: 1 })).to.equal("custody-shares");
    const strange = { pin: new Uint8Array(32).fill(3), endpoint: "127.0.0.1:9" };
    expect(await join(holder, new Map([[1, strange]]), pin)).to.equal("custody-mandate");
    // One on standby follows the record that it knows, and no other.
    expect(await join(spare, replacing, pin, { previous: new Uint8Array(32) })).to.equal("custody-change");
    expect(await join(server(1), new Map([[1, { ...target, pin: server(1).identity.pin }]]), pin)).to.equal(
      "custody-version",
    );
  });

  it("erase no shares for a record that others have made without them", async () => {
    const [liar, other, honest] = holdersOf(current).map(server) as [CustodianServer, CustodianServer, CustodianServer];
    // Two of three know the key: they take the third one's place.
    const own = await tlsIdentity(await generateTlsKey());
    const mates = [liar.identity, other.identity, own];
    const replaced = new Map([[2, { pin: own.pin, endpoint: "127.0.0.1:9" }]]);
    const record = { ...current, plan: mandatedPlan(current, replaced, new Uint8Array(16)) };
    const content = {
      plan: planId(record.plan),
      step: STEP.store,
      transcript: new Uint8Array(32),
      body: recordDigest(record),
    };
    const receipts = mates.map((mate) => signMessage(content, messageSigner(mate)));
    expect(isSuccessor({ record, receipts }, current, nativeSignatures), "what clients see").to.equal(true);
    const body = encodeFinishRequest({ record: encodeRecord(record), receipts });
    expect(await codeOf(honest.custodian?.finish(body, liar.identity.pin) as Promise<unknown>)).to.equal(
      "custody-version",
    );
    expect(await readdir(join(honest.folder, "custody", "keys"))).to.have.length(1);
  });

  it("follow no other customer's key under the same id while they are on standby", async () => {
    // A repair sends the record to those on standby.
    await replaceLiar();
    const spare = server(5);
    const own = await tlsIdentity(await generateTlsKey());
    const { plan } = current;
    const custodians = plan.custodians.map((one, i) => (i === 0 ? { ...one, pin: own.pin } : one));
    const forged = {
      ...current,
      plan: {
        ...plan,
        customer: stranger.folder.identity.pin,
        version: 99,
        custodians,
      },
    };
    const mates = [
      own,
      ...holdersOf(current)
        .slice(1)
        .map((i) => server(i).identity),
    ];
    const content = {
      plan: planId(forged.plan),
      step: STEP.store,
      transcript: new Uint8Array(32),
      body: recordDigest(forged),
    };
    const receipts = mates.map((mate) => signMessage(content, messageSigner(mate)));
    const body = encodeFinishRequest({ record: encodeRecord(forged), receipts });
    const finishing = spare.custodian?.finish(body, stranger.folder.identity.pin) as Promise<unknown>;
    expect(await codeOf(finishing)).to.equal("custody-stranger");

    const { pin } = stranger.folder.identity;
    const taking = {
      ...(await firstPlan(stranger, "taken", newKey(servers.slice(3), 2, pin))).plan,
      keyId: plan.keyId,
    };
    const joining = spare.custodian?.run(encodeRunRequest({ plan: encodePlan(taking), step: 0, messages: [] }), pin);
    expect(await codeOf(joining as Promise<unknown>), "a new key under that id").to.equal("custody-key-exists");
  });

  it("replace all shares on schedule, and the next one begins if the first does not", async () => {
    const before = current;
    await clock.advance(REFRESH * 1_000);
    await look(2);
    expect((await returned()).plan.version, "not its turn").to.equal(before.plan.version);
    await clock.advance(120_000);
    await look(2);
    expect((await returned()).plan.version).to.equal(before.plan.version + 1);
    expect(holdersOf(current)).to.deep.equal(holdersOf(before));
    expect(await signs(current)).to.equal(true);
    // A client with the previous record goes on with the new one.
    expect(await signs(before)).to.equal(true);
    await look(0, 1);
    expect((await returned()).plan.version, "once").to.equal(before.plan.version + 1);
  });

  it("replace one that is silent for long, which erases its shares when it returns", async () => {
    const before = current;
    await server(1).stop();
    await clock.advance(SILENCE * 1_000);
    await look(0, 2);
    await clock.advance(SILENCE * 500);
    await look(0, 2);
    expect((await returned()).plan.version, "not yet").to.equal(before.plan.version);
    await clock.advance(SILENCE * 500);
    await look(0, 2);
    await look(0);
    expect(holdersOf(await returned())).to.deep.equal([0, 3, 2]);
    expect(await signs(current)).to.equal(true);

    await server(1).start();
    expect(await readdir(join(server(1).folder, "custody", "keys"))).to.have.length(1);
    await look(1);
    expect(await readdir(join(server(1).folder, "custody", "keys"))).to.deep.equal([]);
  });

  it("replace one that the ledger shows as revoked, and lose no operation meanwhile", async () => {
    revoke(2);
    const ended: string[] = [];
    const repairing = look(0).finally(() => ended.push("repair"));
    // A client that goes on with the record that it has.
    const before = current;
    let signed = 0;
    for (; ended.length === 0 || signed < 20; signed++)
      expect(await signs(before), `signature ${signed}`).to.equal(true);
    await repairing;
    expect(holdersOf(await returned())).to.deep.equal([0, 1, 3]);
    expect(current.keys.ed25519).to.deep.equal(first.keys.ed25519);
  });

  it("lead a client to the current record that knows only one of them", async () => {
    for (const i of [1, 2]) {
      revoke(i);
      await look(0);
    }
    await returned();
    expect(holdersOf(first).filter((i) => holdersOf(current).includes(i))).to.deep.equal([0]);
    for (const i of [1, 2]) await server(i).stop();
    const returning = new CustodianClient(client.folder.identity);
    try {
      expect((await returning.successor(first))?.record).to.deep.equal(current);
    } finally {
      returning.close();
    }
  });

  async function accused(): Promise<number[]> {
    const folders = servers.map(({ folder }) => readdir(join(folder, "custody", "lies")));
    return (await Promise.all(folders)).flatMap((files, i) => (files.length > 0 ? [i] : []));
  }
});

describe("a dishonest custodian of a key with a mandate", () => {
  after(removeScratchFolders);

  it("cannot keep the customer from replacing it by refreshes that it does not complete", async () => {
    const clock = new FakeClock();
    const path = await scratchFolder();
    const client = await keysClient(join(path, "client"));
    const servers = await startCustodians(path, 4, [client.pin], clock);
    const [dishonest, ...others] = servers as [CustodianServer, ...CustodianServer[]];
    const clients = [dishonest.identity, await tlsIdentity(await generateTlsKey())].map(
      (one) => new CustodianClient(one),
    );
    const [own, stranger] = clients as [CustodianClient, CustodianClient];
    try {
      const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
      const mandate = { standby: [], silence: SILENCE, refresh: REFRESH };
      const record = await createKey(client, "deploy", { ...key, mandate });
      await clock.advance(REFRESH * 1_000);
      const refresh = async (by: CustodianClient, nonce: number): Promise<unknown> => {
        const plan = mandatedPlan(record, new Map(), new Uint8Array(16).fill(nonce));
        const coordination = by.coordination(plan, record);
        return storeKey(await dealKey({ plan, previous: record }, coordination), coordination);
      };
      expect(String(await refresh(stranger, 0).catch((error: unknown) => error))).to.include("only the customer");
      let stored = 0;
      while (stored < 10 && (await codeOf(refresh(own, stored + 1))) === "it worked") stored++;
      expect(stored).to.equal(3);
      const next = await rotateKey(client, "deploy", { without: [] });
      expect(next.plan.version).to.equal(2);
      expect((await rotateKey(client, "deploy", { without: [] })).plan.version).to.equal(3);
      expect(
        await client.custodians.status(next.plan.custodians[1] as Target, next.plan.keyId),
      ).to.have.nested.property("records.length", 1);
    } finally {
      for (const one of [...clients, client]) one.close();
      for (const one of [dishonest, ...others]) await one.stop();
    }
  });
});
