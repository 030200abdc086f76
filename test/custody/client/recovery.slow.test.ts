/** Keys whose client or recovery file is lost or stolen, and keys of earlier versions, which name no approvers. */
import { randomBytes } from "node:crypto";
import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { Decrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { expect } from "chai";

import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { type KeyPlan, customerNonce } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { cancelChange, deleteKey, pendingChanges } from "../../../src/custody/client/changes.js";
import {
  type KeyAccess,
  type Rotation,
  approveRotation,
  createKey,
  firstPlan,
  rotateKey,
} from "../../../src/custody/client/custody-keys.js";
import { deletionState } from "../../../src/custody/client/deleted-keys.js";
import { WholeKey } from "../../../src/custody/client/whole-key/whole-key.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { whileLocked } from "../../../src/base/runtime/lock.js";
import { newRecoveryFile, readRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { sharedKeys } from "../core/shared-key-fixture.js";
import { recordKeys } from "../core/custodians.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { approveAll, asRecovery, deleteApproved, recoveryFile } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const DELAY = 3_600_000;

describe("the approvers of a key", () => {
  withoutDiskSynchronisation();
  const clock = new FakeClock();
  let path: string;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let next: typeof client;
  let user: typeof client;
  let servers: CustodianServer[] = [];

  const key = () => newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
  /** On the machine of the new client, which has nothing but the file. */
  const byFile = <T>(name: string, number: number, work: (access: KeyAccess, record: KeyRecord) => Promise<T>) =>
    asRecovery(next, name, recoveryFile(client, name, number), work);
  const approve = (name: string, number: number, rotation: Rotation) =>
    byFile(name, number, (access, record) => approveRotation(access, record, rotation));
  const store = async (by: KeyAccess, plan: KeyPlan, previous?: KeyRecord) => {
    const coordination = by.custodians.coordination(plan, previous);
    const agreed = await dealKey({ plan, previous }, coordination);
    return { record: agreed.record, receipts: await storeKey(agreed, coordination) };
  };
  const after1 = (record: KeyRecord, time = Date.now()): KeyPlan => ({
    ...record.plan,
    version: record.plan.version + 1,
    previous: recordDigest(record),
    nonce: customerNonce(time, randomBytes),
  });

  before(async () => {
    path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    next = await keysClient(join(path, "next"));
    user = await keysClient(join(path, "user"));
    servers = await startCustodians(path, 4, [client.pin, next.pin], clock);
  });
  after(async () => {
    for (const one of [client, next, user]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("replace a stolen client, which can neither prevent that nor keep a version of its own", async () => {
    const users = [client, user].map(({ folder }) => folder.identity.pin);
    const first = await createKey(client, "stolen", { ...key(), policy: { ...key().policy, users } });
    const withheld = await store(client, after1(first, 2 ** 48 - 1), first);
    const handover = { without: [], customer: next.folder.identity.pin };
    const taking = { ...after1(first), customer: handover.customer };
    expect(String(await store(next, taking, first).catch(String)), "unasked").to.contain("awaits 2 more approvals");

    await approve("stolen", 1, handover);
    await clock.advance(DELAY);
    expect(await codeOf(rotateKey(next, "stolen", handover)), "one file").to.equal("custody-approval");
    expect(await codeOf(cancelChange(client, first))).to.equal("custody-own-removal");
    await approve("stolen", 2, handover);
    expect(await codeOf(rotateKey(next, "stolen", handover)), "before the delay").to.equal("custody-approval");
    expect(await codeOf(cancelChange(client, first))).to.equal("custody-own-removal");
    expect(String(await rotateKey(client, "stolen", { without: [] }).catch(String))).to.contain("are replacing");
    for (const target of first.plan.custodians) {
      const finishing = client.custodians.finish(target, withheld.record, withheld.receipts);
      expect(await codeOf(finishing)).to.equal("custody-handover");
    }

    await clock.advance(DELAY);
    const second = await rotateKey(next, "stolen", handover);
    expect(isSignature(first, MESSAGE, await next.custodians.sign(second, MESSAGE))).to.equal(true);
    expect(await codeOf(user.custodians.sign(first, MESSAGE)), "other users follow").to.equal("it worked");
    for (const record of [first, withheld.record, second]) {
      expect(await codeOf(client.custodians.sign(record, MESSAGE))).to.be.oneOf(["custody-version", "custody-user"]);
    }
    expect(await pendingChanges(next, second)).to.deep.equal([]);
  });

  it("replace a lost client and a lost custodian at once", async () => {
    const first = await createKey(client, "lost", key());
    const [, , lost, spare] = servers as [unknown, unknown, CustodianServer, CustodianServer];
    await lost.stop();
    try {
      const custodians = [{ pin: spare.identity.pin, endpoint: spare.endpoint, shares: 1 }];
      const handover = { without: [lost.identity.pin], custodians, customer: next.folder.identity.pin };
      for (const number of [1, 2]) await approve("lost", number, handover);
      await clock.advance(DELAY);
      const second = await rotateKey(next, "lost", handover);
      expect(isSignature(first, MESSAGE, await next.custodians.sign(second, MESSAGE))).to.equal(true);
    } finally {
      await lost.start();
    }
  });

  it("replace a stolen file, which cannot use or delete the key, and cancels all but its own removal", async () => {
    const first = await createKey(client, "file", key());
    expect((await stat(recoveryFile(client, "file"))).mode & 0o777).to.equal(0o600);
    const thief = <T>(work: (access: KeyAccess) => Promise<T>) => codeOf(byFile("file", 1, work));
    expect(await thief(({ custodians }) => custodians.sign(first, MESSAGE))).to.equal("custody-user");
    expect(await thief((access) => deleteKey(access, first, false))).to.equal("custody-customer");

    const added = await newRecoveryFile(join(path, "new.recovery"), first);
    const staying = first.plan.policy.approvers?.[1] as Uint8Array;
    const naming = (...approvers: Uint8Array[]): Rotation => ({ without: [], policy: { approvers } });
    expect(await codeOf(rotateKey(client, "file", naming(staying))), "none to spare").to.equal("custody-approvers");
    const both = naming(added.identity.pin, user.folder.identity.pin);
    expect(await codeOf(rotateKey(client, "file", both))).to.equal("custody-approval");
    expect(await thief((access) => cancelChange(access, first)), "another is removed too").to.equal("it worked");
    expect(await pendingChanges(client, first)).to.deep.equal([]);

    const replacing = naming(added.identity.pin, staying);
    expect(await codeOf(rotateKey(client, "file", replacing))).to.equal("custody-approval");
    await approveAll(client, "file", 2);
    expect(await thief((access) => cancelChange(access, first))).to.equal("custody-own-removal");
    await clock.advance(DELAY);
    expect((await rotateKey(client, "file", replacing)).plan.policy.approvers).to.deep.equal(
      replacing.policy?.approvers,
    );
    expect(await thief((access) => cancelChange(access, first))).to.equal("custody-silent");
  });

  it("are required by each custodian, and can be added to a key of an earlier version after its delay", async () => {
    const { plan } = await firstPlan(client, "earlier", key());
    const earlier = { ...plan, policy: key().policy };
    expect(String(await store(client, earlier).catch(String))).to.contain("needs 2 approvers besides its customer");

    const keys = sharedKeys(3, "earlier", 2);
    const record = { plan: earlier, keys: recordKeys(keys) };
    for (const seat of [1, 2, 3]) {
      const share = { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array };
      await servers[seat - 1]?.keep({ record, shares: new Map([[seat, share]]) });
    }
    await client.folder.write("earlier", { record, pending: undefined, unfinished: undefined });
    const adding = { without: [], policy: { approvers: plan.policy.approvers ?? [] } };
    expect(await codeOf(rotateKey(client, "earlier", adding))).to.equal("custody-approval");
    await clock.advance(DELAY);
    const second = await rotateKey(client, "earlier", adding);
    expect(await codeOf(deleteKey(client, second, false))).to.equal("custody-unapproved");
  });

  it("delete a key, and keep it, although one of its custodians is lost", async () => {
    const [lost, second] = servers as [CustodianServer, CustodianServer];
    const record = await createKey(client, "orphan", key());
    await lost.stop();
    try {
      expect(await deleteApproved(client, "orphan")).to.be.greaterThan(0);
      const whole = new WholeKey(client, "orphan");
      expect(await whole.delete(true)).to.equal(0);
      expect(whole.warnings.join()).to.include(`${lost.endpoint} did not confirm, and may still delete`);
      expect(isSignature(record, MESSAGE, await client.custodians.sign(record, MESSAGE))).to.equal(true);
      expect(await codeOf(whole.keep())).to.equal("custody-silent");
      await second.stop();
      expect(await codeOf(deleteKey(client, record, true))).to.equal("custody-silent");
      await second.start();
      await deleteApproved(client, "orphan");
      expect(await deletionState(client, record)).to.equal("deleting");
    } finally {
      await lost.start();
    }
  });

  it("keep their encrypted files when a creation is continued that the ledger may list", async () => {
    const identity = await generateIdentity();
    const recoveryRecipients = [await identityToRecipient(identity)];
    const create = (by: KeyAccess, recipients = recoveryRecipients) =>
      createKey(by, "sealed", { ...key(), recoveryRecipients: recipients });
    expect(await codeOf(create(client, [identity]))).to.equal("bad-age-recipient");
    expect(await codeOf(create(client, Array(3).fill(recoveryRecipients[0])))).to.equal("recovery-recipients");
    const directory = { list: () => Promise.reject({ code: "away" }) };
    expect(await codeOf(create({ ...client, directory } as unknown as KeyAccess))).to.equal("away");
    const begun = (await client.folder.read("sealed")).pending?.record;
    const record = await create(client);
    expect(record).to.deep.equal(begun);
    const decrypter = new Decrypter();
    decrypter.addIdentity(identity);
    const content = await decrypter.decrypt(await readFile(recoveryFile(client, "sealed", 2)));
    const file = await readRecoveryFile("-", content);
    expect([file.identity.pin, file.record]).to.deep.equal([record.plan.policy.approvers?.[1], record]);
  });

  it("never have an encrypted file of another client or recipient taken for theirs, or overwritten", async () => {
    const [first, second] = [await generateIdentity(), await generateIdentity()];
    const away = { ...client, directory: { list: () => Promise.reject({ code: "away" }) } } as unknown as KeyAccess;
    const create = async (by: KeyAccess, identity: string, recoveryTo: string[] = []) =>
      createKey(by, "again", { ...key(), recoveryTo, recoveryRecipients: [await identityToRecipient(identity)] });
    expect(await codeOf(create(away, first))).to.equal("away");
    const stick = join(path, "shared-stick");
    await mkdir(stick);
    await writeFile(join(stick, "again.1.recovery.age"), "of another client");
    expect(await codeOf(create(client, first, [stick]))).to.equal("recovery-exists");
    const record = await create(client, second);
    const decrypter = new Decrypter();
    decrypter.addIdentity(second);
    const content = await decrypter.decrypt(await readFile(recoveryFile(client, "again", 1)));
    expect((await readRecoveryFile("-", content)).identity.pin).to.deep.equal(record.plan.policy.approvers?.[0]);
  });

  it("have a client that waits while another process changes its folder", async () => {
    const other = await openDataFolder(client.folder.path, "keys");
    expect(await codeOf(client.folder.alone(async () => 0, 0))).to.equal("folder-locked");
    const waiting = client.folder.alone(async () => "done");
    expect(await codeOf(whileLocked(() => openDataFolder(client.folder.path, "keys"), 100))).to.equal("folder-locked");
    await other.close();
    expect(await waiting).to.equal("done");
  });

  it("get their files in the folders that the customer names, and never in place of another file", async () => {
    const folders = [join(path, "stick"), join(path, "safe")];
    expect(await codeOf(createKey(client, "placed", { ...key(), recoveryTo: folders }))).to.equal("no-recovery-folder");
    for (const folder of folders) await mkdir(folder);
    await createKey(client, "placed", { ...key(), recoveryTo: folders });
    const file = join(path, "safe", "placed.2.recovery");
    expect(await codeOf(newRecoveryFile(file))).to.equal("recovery-exists");
    const other = { ...newKey(servers.slice(0, 3), 2, next.folder.identity.pin), recoveryTo: folders };
    expect(await codeOf(createKey(next, "placed", other))).to.equal("recovery-exists");
    expect(await codeOf(asRecovery(client, "file", file, async () => 0))).to.equal("recovery-other-key");
    expect(await codeOf(asRecovery(client, "palced", file, async () => 0))).to.equal("key-unknown");
    await writeFile(file, '{"format":"swarmkeep recovery 1","key":5}');
    expect(await codeOf(asRecovery(client, "placed", file, async () => 0))).to.equal("bad-recovery-file");
  });
});
