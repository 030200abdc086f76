/** Clients whose folders are copies from before some keys and versions were created. No copy has a mark of `restore`. */
import { randomBytes } from "node:crypto";
import { cp, mkdir, readFile, readdir, rm, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { type KeyAccess, createKey, keepUp, storedRecord } from "../../../../src/custody/client/custody-keys.js";
import { CustodyKeys } from "../../../../src/custody/client/library.js";
import { custodianText } from "../../../../src/custody/client/new-key.js";
import { heldKeys, heldRecord } from "../../../../src/custody/client/restoring/held-keys.js";
import { learnKeys } from "../../../../src/custody/client/restoring/learning.js";
import type { Target } from "../../../../src/custody/core/mandate.js";
import type { Custodian } from "../../../../src/custody/node/custodian.js";
import { TransitKeys } from "../../../../src/custody/vault/keys.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { swarmkeep } from "../../../cli/command-line.js";
import { deleteApproved } from "../approving.js";
import {
  type CustodianServer,
  PASSPHRASE,
  codeOf,
  keysClient,
  newKey,
  openKeysClient,
  startCustodians,
} from "../custodian-servers.js";
import { listedWorld } from "../listed-world.js";
import { PLAINTEXT, startApplication } from "../whole-key/transit-clients.js";

const library = (access: KeyAccess): CustodyKeys => new CustodyKeys({ ...access, close: async () => undefined });

function notFound(): never {
  throw new SwarmkeepError("no such route", { kind: "refused", code: "not-found", advice: "None." });
}

/** Answers like Swarmkeep 0.3.0 until it starts again. */
function withoutLabels({ custodian }: CustodianServer): void {
  Object.assign((custodian as Custodian).holdings, { list: notFound, label: notFound });
}

describe("a restored client of custodians", () => {
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: [CustodianServer, CustodianServer, CustodianServer];
  let [path, stick] = ["", ""];
  const opened: { close(): unknown }[] = [];

  const closing = <T extends { close(): unknown }>(one: T): T => (opened.push(one), one);
  const key = () => ({ ...newKey(servers, 2, client.folder.identity.pin), recoveryTo: [stick, stick] });
  const create = (by: KeyAccess, name: string) =>
    library(by).create(name, { kind: "x25519", custodians: key().custodians.map(custodianText), deletionDelay: 3_600 });
  const files = async (): Promise<string[]> =>
    Promise.all((await readdir(stick)).map((name) => readFile(join(stick, name), "utf8")));
  async function backUp(): Promise<typeof client> {
    const copy = join(await scratchFolder(), "copy");
    await cp(client.folder.path, copy, { recursive: true });
    return closing(await openKeysClient(copy, PASSPHRASE));
  }

  beforeEach(async () => {
    path = await scratchFolder();
    await mkdir((stick = join(path, "stick")));
    client = closing(await keysClient(join(path, "client")));
    servers = (await startCustodians(path, 3, [client.pin], clock)) as typeof servers;
  });
  afterEach(async () => {
    for (const one of opened.splice(0).toReversed()) await one.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("opens all ciphertexts of later keys and versions, and encrypts with the latest", async () => {
    const before = closing(await startApplication(client, key(), clock));
    const made: [string, Record<string, unknown>][] = [["orders", await before.encrypt("orders")]];
    const restored = await backUp();
    for (const [i, name] of ["orders", "orders", "bills", "bills"].entries()) {
      await clock.advance(60_000);
      if (i !== 2) await before.post(`keys/${name}/rotate`);
      made.push([name, await before.encrypt(name)]);
    }
    const [times, written] = [(await before.read("orders"))["keys"], await files()];
    expect(new Set(Object.values(times as object)).size).to.equal(3);
    await utimes(join(restored.folder.path, "keys", "orders.cbor"), 1, 1);

    await servers[0].stop();
    const after = closing(await startApplication(restored, key()));
    expect(await after.encrypt("orders")).to.include({ key_version: 3 });
    expect(await after.encrypt("bills")).to.include({ key_version: 2 });
    for (const [name, data] of made) expect(await after.decrypt(name, data)).to.equal(PLAINTEXT);
    expect((await after.read("orders"))["keys"], "times of creation").to.deep.equal(times);
    expect(await files()).to.deep.equal(written);
  });

  it("finds a name at one honest custodian, beside a liar and one of an earlier release", async () => {
    const restored = await backUp();
    withoutLabels(servers[0]);
    const record = await create(client, "key");
    const { keyId } = record.plan;
    const ask = { keyId, labelled: 0, sealed: null };
    const genuine = await client.custodians.exchangeLabel(key().custodians[2] as Target, ask);
    const invented = [new Uint8Array(randomBytes(16)), keyId].map((id) => ({ keyId: id, labelled: 9 }));
    Object.assign((servers[1].custodian as Custodian).holdings, { list: () => invented, label: async () => genuine });
    expect(await codeOf(create(restored, "key"))).to.equal("key-exists");
    const { keys, warnings } = await heldKeys(restored, []);
    expect(keys.map((one) => [one.name, one.record])).to.deep.equal([
      ["key", record],
      [undefined, undefined],
    ]);
    expect(warnings.join()).to.contain("before 0.4.0");

    const { custodians: stranger } = closing(await keysClient(join(path, "stranger")));
    expect(await stranger.holdings(key().custodians[2] as Target)).to.deep.equal([]);
    for (const message of [ask, genuine]) {
      expect(await codeOf(stranger.exchangeLabel(key().custodians[2] as Target, message))).to.equal("custody-version");
    }
  });

  it("keeps the recovery files of a key without labels, and adds it by one of them or by its id", async () => {
    const [restored, later] = [await backUp(), await backUp()];
    servers.forEach(withoutLabels);
    const record = await createKey(client, "key", key());
    const written = await files();
    expect(await codeOf(createKey(restored, "key", key()))).to.equal("recovery-exists");
    expect(await files()).to.deep.equal(written);

    const rotated = await library(client).rotate("key");
    for (const one of servers) await one.stop().then(() => one.start());
    const { custodians } = key();
    expect((await heldKeys(restored, custodians)).keys[0]).to.deep.include({ name: undefined, record: rotated });
    expect(await codeOf(heldRecord(restored, record.plan.keyId, custodians.slice(1)))).to.equal("key-not-held");
    expect(await heldRecord(restored, record.plan.keyId, custodians)).to.deep.equal(rotated);
    expect(await library(restored).add("key", Buffer.from(written[0] as string))).to.deep.equal(rotated);

    await learnKeys(restored);
    await learnKeys(later, { custodians });
    expect(await later.folder.names(), "once the labels are supplied").to.deep.equal(["key"]);
  });

  it("lists its keys by `keys held`, and names one by `keys add`", async () => {
    const restored = await backUp();
    await create(client, "named");
    client.custodians.exchangeLabel = notFound;
    const record = await create(client, "unnamed");
    const options = ["--data", restored.folder.path, "--custodian", ...key().custodians.map(custodianText)];
    const run = (...words: string[]) => swarmkeep(["keys", ...words, ...options], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
    const { stdout } = await run("held");
    expect(stdout).to.match(/^named +0x\w{32} +x25519 +3 of 3$/m);
    await run("add", "found", /^- +(0x\w{32})/m.exec(stdout)?.[1] ?? "");
    expect(await storedRecord(restored.folder, "found")).to.deep.equal(record);
  });

  it("keeps a key that was being created at the time of the backup", async () => {
    servers.forEach(withoutLabels);
    const copies: KeyAccess[] = [];
    const write = client.folder.write.bind(client.folder);
    client.folder.write = async (...values) => {
      if (copies.length < 2) copies.push(await backUp());
      return write(...values);
    };
    const record = await createKey(client, "key", key());
    const [withFiles, withPending] = copies as [KeyAccess, KeyAccess];
    const written = await files();
    expect(await codeOf(createKey(withFiles, "key", key()))).to.equal("recovery-exists");
    expect(await codeOf(createKey(withPending, "key", key()))).to.equal("key-exists");
    expect(await storedRecord(withPending.folder, "key")).to.deep.equal(record);
    expect(await files()).to.deep.equal(written);
  });

  it("keeps a file that appears while shares are dealt", async () => {
    const coordination = client.custodians.coordination.bind(client.custodians);
    client.custodians.coordination = (...plans) => {
      const { ask, ...rest } = coordination(...plans);
      return {
        ...rest,
        ask: (...values) => writeFile(join(stick, "key.1.recovery"), "other").then(() => ask(...values)),
      };
    };
    expect(await codeOf(createKey(client, "key", key()))).to.equal("recovery-exists");
    expect(await files()).to.include("other");
  });

  it("encrypts to the key that has taken the name of a deleted one", async () => {
    await create(client, "key");
    const restored = await backUp();
    await deleteApproved(client, "key");
    await clock.advance(3_600_000);
    for (const one of servers) await one.custodian?.deleteDue();
    expect(await readdir(join(servers[0].folder, "custody", "labels"))).to.deep.equal([]);
    await create(client, "key");
    const sealed = await library(restored).encrypt("key", Uint8Array.of(7));
    expect([...(await library(client).decrypt("key", sealed))]).to.deep.equal([7]);
  });

  it("keeps both keys if two copies have used one name", async () => {
    const other = await backUp();
    const first = await create(client, "key");
    await createKey(other, "key", key());
    const [own, second = ""] = await library(other).names();
    expect([own, await storedRecord(other.folder, second)]).to.deep.equal(["key", first]);
  });

  it("finds names and versions on the ledger, and does not act without them while their custodians are away", async () => {
    const world = closing(await listedWorld());
    servers.forEach(withoutLabels);
    const restored = world.withMesh(await backUp());
    const listing = world.withMesh(client);
    const record = await createKey(listing, "key", { ...key(), kind: "prf" });
    await world.mine();
    await keepUp(listing);
    await rm(stick, { recursive: true });
    expect(await codeOf(learnKeys(restored, { name: "key" })), "it knows no custodian").to.equal("key-out-of-reach");
    expect(await codeOf(learnKeys(restored, { name: "other" }))).to.equal("it worked");
    expect(await codeOf(create(restored, "key"))).to.equal("key-exists");
    expect(await storedRecord(restored.folder, "key")).to.deep.equal(record);

    await new TransitKeys(listing, undefined).rotate("key");
    for (const one of servers) await one.stop();
    const transit = new TransitKeys(restored, undefined);
    expect(await codeOf(transit.versionFor(await transit.read("key"), undefined, Error))).to.equal("key-out-of-reach");
  });
});
