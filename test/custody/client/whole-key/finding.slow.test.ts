/** The list of a key's subkeys, from custodians of which one lies. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import type { Target } from "../../../../src/custody/core/mandate.js";
import type { KeyPlan } from "../../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../../src/custody/core/record.js";
import {
  SUBKEYS_PAGE,
  encodeSubkeys,
  mainKeyId,
  roleOf,
  slotOf,
  subkeyId,
} from "../../../../src/custody/core/subkeys.js";
import type { Client } from "../../../../src/base/net/client.js";
import { CustodianClient } from "../../../../src/custody/client/custodian-client.js";
import { HeldSubkeys } from "../../../../src/custody/node/held-subkeys.js";
import type { KeptKey } from "../../../../src/custody/node/kept-key.js";
import type { ShareVault } from "../../../../src/custody/node/share-vault.js";
import { createKey } from "../../../../src/custody/client/custody-keys.js";
import { findSubkeys } from "../../../../src/custody/client/whole-key/finding.js";
import { subkeysIn } from "../../../../src/custody/client/whole-key/names.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../custodian-servers.js";
import { withoutDiskSynchronisation } from "../../../savings.js";

describe("the subkeys of a key", () => {
  withoutDiskSynchronisation();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let stranger: typeof client;
  let servers: CustodianServer[] = [];

  const create = (name: string) => createKey(client, name, newKey(servers, 2, client.folder.identity.pin));
  /** Gives custodians a version's record, as if they had stored its shares. */
  const plant = async (main: KeyRecord, version: number, at: readonly CustodianServer[], isComplete = true) => {
    const keyId = subkeyId(main.plan.keyId, { version, isMac: false }, randomBytes);
    const record = { ...main, plan: { ...main.plan, keyId } };
    const shares = new Map([[1, { g1: new Uint8Array(32), ed25519: new Uint8Array(32) }]]);
    const receipts = isComplete ? [Uint8Array.of(1)] : [];
    await Promise.all(at.map((server) => server.keep({ record, shares, stored: 1, receipts })));
  };
  const versionsOf = async (name: string): Promise<number[]> =>
    (await subkeysIn(client.folder, name)).map(({ version }) => version);

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    stranger = await keysClient(join(path, "stranger"));
    servers = await startCustodians(path, 3, [client.pin, stranger.pin]);
  });
  after(async () => {
    for (const one of [client, stranger]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("have ids that name their slot for their own main key only", () => {
    const [main, other] = [mainKeyId(randomBytes), mainKeyId(randomBytes)];
    for (const version of [2, 32_766, 32_767, 32_768, 8_421_374]) {
      const slot = { version, isMac: version % 2 === 1 };
      const id = subkeyId(main, slot, randomBytes);
      expect([main, id, randomBytes(16)].map(roleOf)).to.deep.equal(["main", "subkey", "unmarked"]);
      expect([slotOf(id, main), slotOf(id, other)]).to.deep.equal([slot, undefined]);
    }
    expect(slotOf(subkeyId(main, { version: 1, isMac: false }, randomBytes), main)).to.equal(undefined);
  });

  it("are found on several pages, and shown to no other customer", async () => {
    const main = await create("many");
    const versions = Array.from({ length: SUBKEYS_PAGE + 2 }, (_, i) => i + 2);
    for (const version of versions) await plant(main, version, servers);
    expect(await findSubkeys(client, "many", main)).to.deep.include({ isSure: true, unnamed: [] });
    expect(await versionsOf("many")).to.deep.equal(versions);
    expect(await stranger.custodians.subkeys(main.plan.custodians[0] as Target, main.plan.keyId)).to.deep.equal([]);
  });

  it("are read to the end of a list that a thief has filled with unfinished refreshes", async () => {
    const record = await create("filled");
    const held = { record, stored: 1, isComplete: false };
    const [full, last] = [encodeSubkeys(Array.from({ length: SUBKEYS_PAGE }, () => held)), encodeSubkeys([held])];
    let pages = 0;
    const connection = { request: async () => ({ body: ++pages > 512 ? last : full }) } as unknown as Client;
    const reader = new CustodianClient(client.folder.identity, undefined, () => connection);
    const all = await reader.subkeys(record.plan.custodians[0] as Target, record.plan.keyId);
    expect(all.length).to.equal(512 * SUBKEYS_PAGE + 1);
  });

  it("cannot get the terms of a thief's key that their id matches too", async () => {
    const [main, ofThief] = [await create("matched"), await create("of-thief")];
    const vault = servers[0]?.vault as ShareVault;
    const id = bytesToHex(main.plan.keyId);
    // Finding a second id that matches takes 2^40 hashes, so the thief's key gets another spelling of the same id.
    const admits = (ids: string[], { plan }: KeyRecord) =>
      new HeldSubkeys(
        {
          keys: async () => ids,
          key: (one) => vault.key(one === id ? id : bytesToHex(ofThief.plan.keyId)),
          inTurn: (_, work) => work(),
        },
        { followed: new Map(), standby: async () => undefined },
        () => 0,
      ).expectAdmitted(
        { ...plan, keyId: subkeyId(main.plan.keyId, { version: 2, isMac: false }, randomBytes) },
        undefined,
      );
    const ids = [id.toUpperCase(), id];
    expect(await codeOf(admits([id], main))).to.equal("it worked");
    for (const order of [ids, ids.toReversed()])
      expect(await codeOf(admits(order, ofThief))).to.equal("custody-subkey");
  });

  it("follow a raised threshold only with the key's customer and an available number, and not during a change", async () => {
    const main = await create("raised");
    const vault = servers[0]?.vault as ShareVault;
    const admits = (version: number, customer: Uint8Array, changes: readonly unknown[] = []) => {
      const keyId = subkeyId(main.plan.keyId, { version, isMac: false }, randomBytes);
      const before = { ...main, plan: { ...main.plan, keyId } };
      const raised = { ...main.plan, threshold: 4 };
      const kept = { versions: [{ record: { ...main, plan: raised } }], deletion: 0, changes } as unknown as KeptKey;
      const subkeys = new HeldSubkeys(
        { keys: async () => [bytesToHex(raised.keyId)], key: async () => kept, inTurn: vault.inTurn.bind(vault) },
        { followed: new Map(), standby: async () => undefined },
        () => 0,
      );
      const plan = { ...raised, keyId, customer, previous: recordDigest(before) };
      return codeOf(subkeys.expectAdmitted(plan, before.plan));
    };
    const { customer } = main.plan;
    expect(await admits(2, customer)).to.equal("it worked");
    for (const one of [admits(2, stranger.folder.identity.pin), admits(32_768, customer), admits(2, customer, [{}])])
      expect(await one).to.equal("custody-subkey");
  });

  it("follow a raised threshold only with the key's custodians, approvers and rules", async () => {
    const record = await create("planted");
    const thief = stranger.folder.identity.pin;
    const main = { ...record.plan, threshold: 3 };
    const kept = { versions: [{ record: { ...record, plan: main } }], deletion: 0 } as unknown as KeptKey;
    const subkeys = new HeldSubkeys(
      { keys: async () => [bytesToHex(main.keyId)], key: async () => kept, inTurn: (_, work) => work() },
      { followed: new Map(), standby: async () => undefined },
      () => 0,
    );
    // Two custodians, which are too few to use the key, claim to hold the thief's version.
    const keyId = subkeyId(main.keyId, { version: 2, isMac: false }, randomBytes);
    const before = { ...record.plan, keyId, custodians: main.custodians.slice(0, 2) };
    const admits = (terms: Partial<KeyPlan>) =>
      codeOf(subkeys.expectAdmitted({ ...main, keyId, previous: recordDigest(record), ...terms }, before));
    const foreign: Partial<KeyPlan>[] = [
      { policy: { ...main.policy, approvers: [thief] } },
      { policy: { ...main.policy, deletionDelay: 2 * main.policy.deletionDelay } },
      { custodians: [...main.custodians, ...before.custodians.slice(1).map((one) => ({ ...one, pin: thief }))] },
      { custodians: main.custodians.map((one, i) => (i === 0 ? { ...one, shares: 2 } : one)) },
    ];
    expect(await admits({ custodians: main.custodians.toReversed() })).to.equal("it worked");
    expect(await Promise.all(foreign.map(admits))).to.deep.equal(foreign.map(() => "custody-subkey"));
  });

  it("are all found although a thief has crowded one slot", async () => {
    const main = await create("crowded");
    for (let i = 0; i < 28; i++) await plant(main, 2, servers);
    await findSubkeys(client, "crowded", main);
    expect(await versionsOf("crowded")).to.deep.equal(Array.from({ length: 28 }, () => 2));
  });

  it("are reported if their names would be too long", async () => {
    const name = "n".repeat(63);
    await plant(await create(name), 2, servers);
    const key = new WholeKey(client, name);
    await key.rotate({ without: [] });
    expect(key.warnings).to.have.length(1);
    expect(key.warnings[0]).to.contain(`${name}@2 is left out`);
  });

  it("are neither hidden nor invented by one custodian", async () => {
    const main = await create("lied");
    await plant(main, 2, servers.slice(1));
    await plant(main, 3, servers, false);
    await plant(main, 4, servers.slice(0, 1));
    await plant(main, 5, servers.slice(1), false);
    await findSubkeys(client, "lied", main);
    expect(await versionsOf("lied")).to.deep.equal([2, 3]);
    for (const one of servers.slice(1)) await one.stop();
    expect(await findSubkeys(client, "lied", main)).to.include({ isSure: false });
  });
});
