/** Clients whose folders are copies from before some keys and versions were created. No copy has a mark of `restore`. */
import { randomBytes } from "node:crypto";
import { cp, mkdir, readFile, readdir, rm, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { type KeyAccess, createKey, storedRecord } from "../../../../src/custody/client/custody-keys.js";
import { keepUp } from "../../../../src/custody/client/keeping-up.js";
import { releaseId } from "../../../../src/custody/client/deleted-keys.js";
import { CustodyKeys } from "../../../../src/custody/client/library.js";
import { heldKeys, heldRecord } from "../../../../src/custody/client/restoring/held-keys.js";
import { storeLabel } from "../../../../src/custody/client/restoring/labels.js";
import { learnKeys, recipientRecord } from "../../../../src/custody/client/restoring/learning.js";
import { idOf, surveyKeys } from "../../../../src/custody/client/restoring/survey.js";
import { type Target, custodianText } from "../../../../src/custody/core/mandate.js";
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
import { withoutDiskSynchronisation } from "../../../savings.js";

const library = (access: KeyAccess): CustodyKeys => new CustodyKeys({ ...access, close: async () => undefined });

function notFound(): never {
  throw new SwarmkeepError("no such route", { kind: "refused", code: "not-found", advice: "None." });
}

/** Answers 404 for its keys and labels until it starts again. */
function withoutLabels({ custodian }: CustodianServer): void {
  Object.assign((custodian as Custodian).holdings, { list: notFound, label: notFound });
}

describe("a restored client of custodians", () => {
  withoutDiskSynchronisation();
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

  /** The third custodian keeps its share and the label. */
  async function deleteWithoutThird(name: string): Promise<void> {
    await servers[2].stop();
    await deleteApproved(client, name);
    await clock.advance(3_600_000);
    for (const one of servers.slice(0, 2)) await one.custodian?.deleteDue();
    await servers[2].start();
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

  it("finds a name at one honest custodian, beside a liar and one that answers 404", async () => {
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
    expect(warnings.join()).to.contain("is not a custodian");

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

  it("encrypts nothing to a deleted key that one custodian has kept, while another is away", async () => {
    await create(client, "other");
    const restored = await backUp();
    await create(client, "key");
    const withDeleted = await backUp();
    await deleteWithoutThird("key");
    const encrypt = (by: KeyAccess) => library(by).encrypt("key", Uint8Array.of(7));
    await servers[1].stop();
    expect(await codeOf(encrypt(restored))).to.equal("key-out-of-reach");
    await servers[1].start();
    await create(client, "key");
    await servers[1].stop();
    const sealed = [await encrypt(restored)];
    expect(await codeOf(encrypt(withDeleted))).to.equal("key-deleted");
    await servers[1].start();
    sealed.push(await encrypt(withDeleted));
    for (const one of sealed) expect([...(await library(client).decrypt("key", one))]).to.deep.equal([7]);
    for (const { folder } of [restored, withDeleted]) expect(await folder.names()).to.deep.equal(["key", "other"]);
  });

  it("adds a key that is being deleted, but not on the word of one custodian", async () => {
    const restored = await backUp();
    await create(client, "gone");
    await deleteWithoutThird("gone");
    await create(client, "going");
    const status = restored.custodians.status.bind(restored.custodians);
    restored.custodians.status = async (...values) => ({ ...(await status(...values)), deletion: 1 });
    await learnKeys(restored, key());
    expect(await restored.folder.names()).to.deep.equal(["going"]);
  });

  for (const isOlder of [false, true]) {
    it(
      isOlder
        ? "takes a label for a part of an older key only with that key's terms, and encrypts nothing to it"
        : "takes no label for a part of a key with a marked id",
      async () => {
        const restored = await backUp();
        const unmarked = () => ({ ...key(), keyId: new Uint8Array(randomBytes(16)) });
        const main = await createKey(client, "orders", isOlder ? unmarked() : key());
        const thief = await backUp();
        await createKey(thief, "orders@2", { ...unmarked(), policy: main.plan.policy });
        await createKey(thief, "orders@3", unmarked());
        await createKey(thief, "orders@mac", { ...key(), kind: "prf" });
        await createKey(thief, "backup@2024", key());
        const own = await createKey(thief, "orders@4", unmarked());
        const disguised = { ...own, plan: { ...own.plan, policy: main.plan.policy } };
        for (const target of key().custodians) await storeLabel(thief, target, "orders@4", disguised);
        for (const one of [client, restored]) {
          await learnKeys(one, key());
          expect(await one.folder.names()).to.have.members(["backup@2024", "orders", ...(isOlder ? ["orders@2"] : [])]);
          if (isOlder) expect(await codeOf(recipientRecord(one, "orders@2"))).to.equal("version-inherited");
        }
      },
    );
  }

  it("takes no label that changes the public key of a known key, or names another customer", async () => {
    const [own, other] = [await create(client, "key"), await create(client, "other")];
    const restored = await backUp();
    const foreign = { keys: other.keys, plan: { ...own.plan, customer: new Uint8Array(32).fill(1) } };
    await restored.folder.write("key", { record: foreign, pending: undefined, unfinished: undefined });
    const { plan } = await library(client).rotate("key");
    await learnKeys(restored);
    expect(await storedRecord(restored.folder, "key")).to.deep.equal(foreign);
    const forged = { keys: other.keys, plan: { ...plan, customer: foreign.plan.customer } };
    for (const target of key().custodians) await storeLabel(client, target, "key", forged);
    await learnKeys(restored);
    expect(await storedRecord(restored.folder, "key")).to.deep.equal(foreign);
  });

  it("creates no second key for a name whose id custodians report without a label, until the id is forgotten", async () => {
    const restored = await backUp();
    client.custodians.exchangeLabel = notFound;
    const id = idOf(await create(client, "key"));
    expect(await codeOf(create(restored, "key"))).to.equal("key-out-of-reach");
    await swarmkeep(["keys", "held", "--data", restored.folder.path, "--forget", `0x${id}`], {
      SWARMKEEP_PASSPHRASE: PASSPHRASE,
    });
    await create(restored, "key");
  });

  it("confirms no record of an unlisted id if other custodians have signed a different one", async () => {
    const [restored, forger] = [await backUp(), await backUp()];
    const { keyId } = (await create(client, "key")).plan;
    const liars = await startCustodians(await scratchFolder(), 3, [client.pin], clock);
    for (const one of liars) closing({ close: () => one.stop() });
    const { plan } = await createKey(forger, "key", { ...newKey(liars, 2, client.folder.identity.pin), keyId });
    expect(await codeOf(heldRecord(restored, keyId, [...plan.custodians, ...key().custodians]))).to.equal(
      "key-not-held",
    );
  });

  it("lists its keys although the file of a version is damaged", async () => {
    await createKey(client, "key", { ...key(), kind: "prf" });
    await new TransitKeys(client, undefined).rotate("key");
    await writeFile(join(client.folder.path, "keys", "key@2.cbor"), "x");
    expect(await library(client).names()).to.include("key");
    expect(await codeOf(learnKeys(client, { name: "key" }))).to.equal("key-damaged");
  });

  it("finds versions beside a custodian that never answers", async () => {
    await createKey(client, "key", { ...key(), kind: "prf" });
    const restored = await backUp();
    await new TransitKeys(client, undefined).rotate("key");
    const { custodians } = restored;
    const never = new Promise<never>(() => undefined);
    const subkeys = custodians.subkeys.bind(custodians);
    custodians.subkeys = (target, keyId) => (target.endpoint === servers[0].endpoint ? never : subkeys(target, keyId));
    custodians.successor = () => never;
    expect(await new TransitKeys(restored, undefined).read("key")).to.include({ latest: 2 });
  });

  it("searches once for all unknown names that are waiting", async () => {
    let requests = 0;
    client.custodians.holdings = async () => (requests++, []);
    client.folder.find = async () => undefined;
    const transit = new TransitKeys(client, undefined, clock, key().custodians);
    await Promise.all(Array.from({ length: 50 }, (_, i) => transit.current(`key${i}`)));
    expect(requests).to.equal(servers.length);
  });

  for (const ending of ["", ".age"]) {
    it(`moves key.1.recovery${ending} aside if custodians no longer show it the completed key`, async () => {
      const recoveryRecipients = [await identityToRecipient(await generateIdentity())];
      const settings = { ...key(), ...(ending && { recoveryRecipients }) };
      let restored = client;
      const write = client.folder.write.bind(client.folder);
      client.folder.write = async (...values) => {
        await write(...values);
        if (restored === client) restored = await backUp();
      };
      const first = await createKey(client, "key", settings);
      const written = await files();
      // Their answers to a former customer.
      Object.assign(restored.custodians, { newest: async () => undefined, delete: notFound });
      const second = await createKey(restored, "key", settings);
      const aside = (await readdir(stick, { recursive: true })).filter((name) => /^previous-.*recovery/.test(name));
      expect(await Promise.all(aside.map((name) => readFile(join(stick, name), "utf8")))).to.have.members(written);
      expect(second.plan.policy.approvers).not.to.deep.include(first.plan.policy.approvers?.[0]);
    });
  }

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
    const forgetting = world.withMesh(await backUp());
    const listing = world.withMesh(client);
    const record = await createKey(listing, "key", { ...key(), kind: "prf" });
    await world.mine();
    await keepUp(listing);
    await rm(stick, { recursive: true });
    expect(await codeOf(learnKeys(restored, { name: "key" })), "it knows no custodian").to.equal("key-out-of-reach");
    await releaseId(forgetting.folder, record.plan.keyId);
    await learnKeys(forgetting, { name: "key" });
    expect(await codeOf(learnKeys(restored, { name: "other" }))).to.equal("it worked");
    expect(await codeOf(create(restored, "key"))).to.equal("key-exists");
    expect(await storedRecord(restored.folder, "key")).to.deep.equal(record);

    await new TransitKeys(listing, undefined).rotate("key");
    // Reading the offers of this mesh would fail.
    Object.defineProperty(forgetting.folder, "ledger", { value: {} });
    expect((await surveyKeys(forgetting)).ledgerProblem, "for versions of a deleted key").to.equal(undefined);
    expect((await heldKeys(forgetting, [])).keys).to.deep.equal([]);

    await servers[2].stop();
    const subkeys = restored.custodians.subkeys.bind(restored.custodians);
    restored.custodians.subkeys = async (target, id) =>
      target.endpoint === servers[1].endpoint ? [] : subkeys(target, id);
    const misled = new TransitKeys(restored, undefined);
    expect(await codeOf(misled.versionFor(await misled.read("key"), undefined, Error))).to.equal("key-out-of-reach");
    expect(await codeOf(misled.rotate("key"))).to.equal("key-out-of-reach");
    for (const one of servers) await one.stop();
    const transit = new TransitKeys(restored, undefined);
    expect(await codeOf(transit.versionFor(await transit.read("key"), undefined, Error))).to.equal("key-out-of-reach");
  });
});
