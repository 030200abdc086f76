/** A dishonest custodian that a repair replaces, and that has withheld the receipts of other versions. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { type NewKey, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP } from "../../../src/custody/core/message.js";
import { custodianNonce } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import type { KeptKey } from "../../../src/custody/node/kept-key.js";
import type { ShareVault } from "../../../src/custody/node/share-vault.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { announce, withhold } from "../node/custody-world.js";
import { type CustodianServer, codeOf, keysClient, newKey, revokedPins, startCustodians } from "./custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const REFRESH = 7_200;
/** The first custodian is dishonest, and the last two are on standby. */
const REPAIRED = [3, 1, 2];

describe("a custodian that a repair has replaced", () => {
  withoutDiskSynchronisation();
  let clock: FakeClock;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let liar: CustodianClient;
  let peer: CustodianClient;

  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const target = (i: number): Target => ({ pin: server(i).identity.pin, endpoint: server(i).endpoint });
  const holdersOf = ({ plan }: KeyRecord): number[] =>
    plan.custodians.map(({ endpoint }) => servers.findIndex((one) => one.endpoint === endpoint));
  const heldAt = async (i: number, { plan }: KeyRecord): Promise<readonly Uint8Array[]> =>
    (await client.custodians.status(target(i), plan.keyId)).records;
  const repairOf = (record: KeyRecord): Promise<CompleteRecord> =>
    withhold(peer, mandatedPlan(record, new Map([[0, target(3)]]), custodianNonce(randomBytes)), record);
  const refreshOf = (record: KeyRecord): Promise<CompleteRecord> =>
    withhold(liar, mandatedPlan(record, new Map(), custodianNonce(randomBytes)), record);
  const joins = (record: KeyRecord, replaced = new Map<number, Target>()): Promise<unknown> =>
    codeOf(
      liar.coordination(mandatedPlan(record, replaced, custodianNonce(randomBytes)), record).ask(1, STEP.join, []),
    );

  /** Creates a key, and a refresh whose receipts only the dishonest custodian has. */
  async function withheldRefresh(isListed: boolean): Promise<{ first: KeyRecord; refresh: CompleteRecord }> {
    const mandate = {
      standby: [3, 4].map(target),
      silence: 86_400,
      refresh: REFRESH,
      isListed,
    } as NewKey["mandate"] & {};
    const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
    const first = await createKey(client, "key", { ...key, mandate });
    await clock.advance(1_000 * REFRESH);
    return { first, refresh: await refreshOf(first) };
  }

  /** Completes a repair at the honest custodians, while the dishonest one shows clients its refresh. */
  async function repaired(isListed = false): Promise<Record<"first" | "refresh" | "repair", KeyRecord>> {
    const { first, refresh } = await withheldRefresh(isListed);
    await announce(liar, refresh, [target(0)]);
    revokedPins.add(bytesToHex(target(0).pin));
    const repair = await repairOf(first).finally(() => revokedPins.clear());
    await announce(peer, repair);
    await codeOf(announce(liar, refresh, [target(1)]));
    return { first, refresh: refresh.record, repair: repair.record };
  }

  beforeEach(async () => {
    clock = new FakeClock();
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 5, [client.pin], clock);
    liar = new CustodianClient(server(0).identity);
    peer = new CustodianClient(server(1).identity);
  });
  afterEach(async () => {
    revokedPins.clear();
    for (const one of [client, liar, peer]) one.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("keeps no share that fits those of honest custodians, from a refresh that it has withheld", async () => {
    const { refresh, repair } = await repaired();
    for (const i of REPAIRED) expect(await heldAt(i, repair)).to.deep.equal([recordDigest(repair)]);
    await clock.advance(1_000 * REFRESH);
    expect(await joins(refresh)).to.equal("custody-version");
  });

  it("does not return by the next rotation of a client to which it shows that refresh", async () => {
    const { refresh, repair } = await repaired();
    expect((await client.custodians.successor(refresh))?.record, "after the refresh").to.deep.equal(repair);
    expect(holdersOf(await rotateKey(client, "key", { without: [] }))).to.deep.equal(REPAIRED);
  });

  it("does not have the client choose that refresh for the ledger", async () => {
    const { first, repair } = await repaired(true);
    expect((await client.custodians.successor(first))?.record).to.deep.equal(repair);
  });

  /** Has the dishonest custodian sign a wrong part, and waits until the other two have the proof. */
  async function accused(record: KeyRecord): Promise<void> {
    server(0).lie();
    const reported = Promise.all([1, 2].map((i) => new Promise<void>((done) => (server(i).onAccused = done))));
    // The client asks the custodians whose latency it does not know, so one of these operations needs the wrong part.
    const proofs = () => server(1).mandates?.proofs(bytesToHex(record.plan.keyId));
    for (let i = 0; i < 6 && (await proofs())?.length === 0; i++) await client.custodians.sign(record, MESSAGE);
    await reported;
  }

  it("does not supersede the repair by a second refresh while the repair is unfinished", async () => {
    const { first, refresh } = await withheldRefresh(false);
    await accused(first);
    await repairOf(first);
    await announce(liar, refresh, first.plan.custodians);
    await clock.advance(1_000 * REFRESH);
    expect(await joins(refresh.record)).to.equal("custody-mandate");
  });

  it("does not continue from the repair of another custodian, which it has withheld", async () => {
    const { first } = await withheldRefresh(false);
    revokedPins.add(bytesToHex(target(2).pin));
    const plan = mandatedPlan(first, new Map([[2, target(4)]]), custodianNonce(randomBytes));
    const withheld = await withhold(liar, plan, first).finally(() => revokedPins.clear());
    await accused(first);
    await announce(peer, await repairOf(first), REPAIRED.map(target));
    await announce(liar, withheld, plan.custodians);
    await clock.advance(1_000 * REFRESH);
    expect(await joins(withheld.record), "by a refresh").to.equal("custody-mandate");
    revokedPins.add(bytesToHex(target(4).pin));
    expect(await joins(withheld.record, new Map([[2, target(3)]])), "by a repair").to.equal("custody-mandate");
  });

  it("does not continue from a refresh that earlier software has kept beside the repair", async () => {
    const { first, refresh } = await withheldRefresh(false);
    const [id, vault] = [bytesToHex(first.plan.keyId), server(1).vault as ShareVault];
    const [, rival] = ((await vault.key(id)) as KeptKey).versions;
    revokedPins.add(bytesToHex(target(0).pin));
    await announce(peer, await repairOf(first).finally(() => revokedPins.clear()));
    const kept = (await vault.key(id)) as KeptKey;
    await vault.keep(id, { ...kept, versions: [rival as HeldKey, ...kept.versions] });
    await announce(liar, refresh, [target(1)]);
    await clock.advance(1_000 * REFRESH);
    expect(await joins(refresh.record)).to.equal("custody-mandate");
  });

  it("does not prevent its repair by giving the refresh only to the custodians on standby", async () => {
    const { first, refresh } = await withheldRefresh(false);
    await announce(liar, refresh, [3, 4].map(target));
    await server(0).stop();
    revokedPins.add(bytesToHex(target(0).pin));
    for (let look = 0; look < 3; look++) {
      for (const i of [1, 2]) await server(i).caretaker?.look();
      await clock.advance(300_000);
    }
    expect(holdersOf((await client.custodians.successor(first))?.record ?? first)).to.deep.equal(REPAIRED);
  });

  it("stops no refresh by a reason that has not led to a repair, since other custodians may lack it", async () => {
    const { first } = await withheldRefresh(false);
    revokedPins.add(bytesToHex(target(2).pin));
    expect(await joins(first)).to.equal("it worked");
  });

  it("does not strand a client that has followed the refresh, after a second repair", async () => {
    const { refresh, repair } = await repaired();
    revokedPins.add(bytesToHex(target(2).pin));
    const plan = mandatedPlan(repair, new Map([[2, target(4)]]), custodianNonce(randomBytes));
    const second = await withhold(peer, plan, repair);
    await announce(peer, second, [...plan.custodians, target(2)]);
    expect((await client.custodians.successor(refresh))?.record).to.deep.equal(second.record);
  });
});
