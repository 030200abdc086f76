/** Events of the client and the approvers: the functions that the commands of `keys` call. */
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { type Target, custodianText } from "../../../../src/custody/core/mandate.js";
import { needsApproval, positionOf } from "../../../../src/custody/core/plan.js";
import type { KeyRecord } from "../../../../src/custody/core/record.js";
import type { PendingChange } from "../../../../src/custody/client/changes.js";
import { withCustodians } from "../../../../src/custody/client/choosing.js";
import {
  type KeyAccess,
  type Rotation,
  createKey,
  newestRecord,
  storedRecord,
} from "../../../../src/custody/client/custody-keys.js";
import { keepUp } from "../../../../src/custody/client/keeping-up.js";
import { addRecord } from "../../../../src/custody/client/exported-keys.js";
import { type KeySettings } from "../../../../src/custody/client/new-key.js";
import { readRecoveryFile } from "../../../../src/custody/client/recovery-files.js";
import { learnKeys } from "../../../../src/custody/client/restoring/learning.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { asRecovery } from "../approving.js";
import { codeOf } from "../custodian-servers.js";
import type { Client } from "./client.js";
import type { Step, Values } from "./steps.js";
import type { State } from "./table.js";
import { DELAY, MONTH, NAME, SILENCE, type World } from "./world.js";

type Kill = Values<"refresh">["killed"];

const REFRESH: Rotation = { without: [] };
/** Far more than a run uses. */
const DAILY_LIMIT = 1_000_000;

/** The errors of a command that is killed, or of an attacker, say nothing: the rules are checked afterwards. */
export function ignore(): undefined {
  return undefined;
}

export function rotate(client: Client, rotation: Rotation = REFRESH, killed: Kill = "never"): Promise<KeyRecord> {
  return client.command((access) => new WholeKey(access, NAME).rotate(rotation), killed);
}

export function newestOf(client: Client): Promise<KeyRecord> {
  return client.command((access) => newestRecord(access, NAME));
}

function asApprover<T>(
  world: World,
  client: Client,
  number: 1 | 2,
  work: (access: KeyAccess, record: KeyRecord) => Promise<T>,
): Promise<T> {
  return client.command((access) => asRecovery(access, NAME, recoveryFile(world, number), work));
}

function recoveryFile(world: World, number: 1 | 2): string {
  return join(world.recovery, `${NAME}.${number}.recovery`);
}

async function newMandate(world: World): Promise<{ standby: Target[]; silence: number; refresh: number }> {
  const standby = [(await world.newMachine()).target, (await world.newMachine()).target];
  return { standby, silence: SILENCE, refresh: MONTH };
}

export async function create(world: World, { values: { killed } }: Step<"create">): Promise<void> {
  const { kind, custodians, threshold, mandate } = world.setting;
  const { owner } = world;
  world.recovery = world.newPath();
  await mkdir(world.recovery);
  const mandated = mandate ? await newMandate(world) : undefined;
  const settings: KeySettings = {
    kind,
    custodians: world.machines.slice(0, custodians).map(({ target }) => custodianText(target)),
    threshold,
    deletionDelay: DELAY,
    recoveryTo: [world.recovery, world.recovery],
    ...(mandated && { ...mandated, standby: mandated.standby.map(custodianText) }),
  };
  const run = (kill: Kill): Promise<KeyRecord> => owner.command((access) => deal(access, settings), kill);
  const deleted = world.versions.size === 0 ? undefined : bytesToHex(world.record.plan.keyId);
  if (killed !== "never") await run(killed).catch(ignore);
  await run("never").catch((error: { code?: string }) => {
    if (killed === "never" || error.code !== "key-exists") throw error;
  });
  world.record = await newestOf(owner);
  expect(bytesToHex(world.record.plan.keyId), "the id of the new key").not.to.equal(deleted);
  world.versions.clear();
  world.transit = [];
  world.withheld = [];
  world.isCrowded = killed !== "never";
  // The thief's copy has the client's key, and so the new custody key too.
  if (world.stolen !== undefined) world.stolen = await owner.copyTo(world.newPath());
}

/** A script that sets the key up runs once more, with the custodians that the key has now. */
export async function createAgain(world: World): Promise<void> {
  const files = () => Promise.all(([1, 2] as const).map((number) => readFile(recoveryFile(world, number), "utf8")));
  const before = await files();
  const settings = {
    custodians: world.record.plan.custodians.map(custodianText),
    recoveryTo: [world.recovery, world.recovery],
  };
  const creation = world.owner.command((access) => deal(access, settings));
  expect(await codeOf(creation), "the repeated creation").to.equal("key-exists");
  expect(await files(), "the recovery files").to.deep.equal(before);
}

function deal(access: KeyAccess, settings: KeySettings): Promise<KeyRecord> {
  return access.folder.alone(() => withCustodians(access, NAME, settings, (key) => createKey(access, NAME, key)));
}

export async function list(world: World): Promise<void> {
  await world.addMesh();
  if (!(await refreshOrBeCrowdedOut(world))) return;
  const record = await newestOf(world.owner);
  const listing = await world.owner.command(async ({ directory }) => directory?.reader.listingOf(record));
  expect(listing, "the listing").to.equal("current");
}

export async function refresh(world: World, { values: { killed }, isRefused }: Step<"refresh">): Promise<void> {
  if (isRefused) return void (await rotate(world.owner));
  if (killed === "never") return void (await refreshOrBeCrowdedOut(world));
  world.isCrowded = true;
  await rotate(world.owner, REFRESH, killed).catch(ignore);
}

/** A thief can take up the places for the customer's versions. The owner's remedy is a handover, which has places of its own. */
async function refreshOrBeCrowdedOut(world: World): Promise<boolean> {
  try {
    const { plan } = await rotate(world.owner);
    expect(plan.version, "the version").to.be.above(world.record.plan.version);
    return true;
  } catch (error) {
    const { cause } = error as { cause?: { code?: string } };
    if (world.stolen !== undefined && cause?.code === "custody-versions") return false;
    throw error;
  }
}

/** Replaces a custodian by a new one, or by the first on standby if there is one. */
export async function replacing(world: World, { pin }: Target, by: "custodian" | "standby"): Promise<Rotation> {
  const [standby] = by === "standby" ? (world.record.plan.mandate?.standby ?? []) : [];
  return { without: [pin], custodians: [{ ...(standby ?? (await world.newMachine()).target), shares: 1 }] };
}

export async function approveChange(world: World, { values: { of, place } }: Step<"approve-change">): Promise<void> {
  const { dailyLimit } = world.record.plan.policy;
  if (of === "policy") return approve(world, { without: [], policy: { dailyLimit: dailyLimit + DAILY_LIMIT } });
  if (of === "mandate") return approve(world, { without: [], mandate: await newMandate(world) });
  return approve(world, await replacing(world, world.machineAt(place).target, of));
}

export async function approveHandover(world: World, { values }: Step<"approve-handover">): Promise<void> {
  const { of, place } = values;
  const others = of === "client" ? REFRESH : await replacing(world, world.machineAt(place).target, of);
  if (!(await isFileSufficient(world))) {
    await agent(world);
    await world.heir.command((access) => addRecord(access, NAME, world.record));
  }
  const rotation = { ...others, customer: world.heir.identity.pin };
  const request = (access: KeyAccess) => new WholeKey(access, NAME).request(rotation);
  const requested = await asApprover(world, world.heir, 1, request);
  // The thief does not vote on the versions of a transit key.
  const voter = values.with === "thief" && (!world.stolen || world.setting.transit) ? "file" : values.with;
  if (voter === "file") await asApprover(world, world.heir, 2, request);
  if (voter === "client") await world.owner.command(request);
  if (voter === "thief") {
    const { plan } = requested as PendingChange;
    const thief = world.as((world.stolen as Client).identity);
    for (const { target } of world.reached(values)) await thief.change(target, plan.keyId, plan);
  }
  // The owner fetches the second file only if the command asks for it.
  if ((await awaited(world.heir, rotation)) > 0 && voter === "thief") await asApprover(world, world.heir, 2, request);
  world.approved = rotation;
}

/** A new client needs a newer record than that of the recovery files in the cases that docs/options/custody-recovery.md names. */
async function isFileSufficient(world: World): Promise<boolean> {
  const { plan: first } = (await readRecoveryFile(recoveryFile(world, 1))).record as KeyRecord;
  const { plan } = world.record;
  const { length: staying } = first.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  return staying >= (equalBytes(first.customer, plan.customer) ? first.threshold : first.custodians.length);
}

/** By the client and one recovery file. */
export async function approve(world: World, rotation: Rotation): Promise<void> {
  await asApprover(world, world.owner, 1, (access) => new WholeKey(access, NAME).request(rotation));
  await awaited(world.owner, rotation);
  world.approved = rotation;
}

/** Expects a change to be refused before its delay has passed. Returns the number of approvals that the command asks for. */
function awaited(client: Client, rotation: Rotation): Promise<number> {
  return rotate(client, rotation).then(
    () => expect.fail("the change was carried out before its delay had passed"),
    (error: { code?: string; details: { missing: number } }) => {
      if (error.code !== "custody-approval") throw error;
      return error.details.missing;
    },
  );
}

/** @param meanwhile runs once, before the client first asks a custodian to finish the change */
export async function complete(
  world: World,
  killed: Kill,
  meanwhile?: (change: KeyRecord) => Promise<void>,
): Promise<void> {
  const rotation = world.approved as Rotation;
  const client = rotation.customer === undefined ? world.owner : world.heir;
  let interference: Promise<void> | undefined;
  const carryOut = (kill: Kill): Promise<KeyRecord> =>
    client.command((access) => {
      const finish = access.custodians.finish.bind(access.custodians);
      access.custodians.finish = async (target, record, receipts) => {
        const isChange =
          rotation.customer === undefined
            ? needsApproval(record.plan, world.record.plan)
            : !equalBytes(record.plan.customer, world.owner.identity.pin);
        // The first record of a listed transit version may be finished only now.
        if (isChange && record.plan.previous !== null) await (interference ??= meanwhile?.(record));
        return finish(target, record, receipts);
      };
      return new WholeKey(access, NAME).rotate(rotation);
    }, kill);
  await world.clock.advance(1_000 * DELAY);
  if (killed !== "never") await carryOut(killed).catch(ignore);
  await carryOut("never").catch(async (error: Error & { code?: string }) => {
    // Custodians admit the version that ends the handover of a transit key only once its listing is final.
    if (world.hasMesh && error.message.includes("still needs a new version")) {
      await world.ledger.finalise();
      return void (await rotate(client, { without: [], customer: rotation.customer }));
    }
    // The first command got far enough: the custodian to leave out is gone already.
    if (killed === "never" || error.code !== "custodian-unknown") throw error;
  });
  // The agent finishes a listed version, once its block is final.
  await (interference ??= meanwhile?.(await client.command(({ folder }) => storedRecord(folder, NAME))));
  if (rotation.customer !== undefined) world.handOver();
  world.approved = undefined;
  await agent(world);
  // The agent reports a withheld version that overtakes a listed change, and advises a refresh.
  while ((await codeOf(client.command(keepUp))) === "custody-overtaken") {
    await rotate(client);
    await agent(world);
  }
  expectChanged(await newestOf(client), rotation);
}

function expectChanged({ plan }: KeyRecord, { without, custodians = [], customer, policy, mandate }: Rotation): void {
  const isChanged =
    without.every((pin) => positionOf(plan, pin) === undefined) &&
    custodians.every(({ pin }) => positionOf(plan, pin) !== undefined) &&
    equalBytes(plan.customer, customer ?? plan.customer);
  expect(isChanged, "the new version has the custodians and the customer of the change").to.equal(true);
  expect(plan.policy).to.deep.include(policy ?? {});
  expect(plan.mandate ?? {}).to.deep.include(mandate ?? {});
}

export async function approveDeletion(world: World): Promise<void> {
  const request = (): Promise<number> => world.owner.command((access) => new WholeKey(access, NAME).delete(false));
  // An approval from an earlier step may still count.
  if ((await codeOf(request())) === "it worked") return;
  await asApprover(world, world.owner, 1, async (access) => {
    const key = new WholeKey(access, NAME);
    for (const one of await key.requests()) await key.approveRequest(one);
  });
  await request();
}

export async function cancel(access: KeyAccess, state: State): Promise<void> {
  const key = new WholeKey(access, NAME);
  await (state === "deleting" ? key.delete(true) : key.cancel());
}

export function veto(world: World, { before }: Step<"veto">): Promise<void> {
  return asApprover(world, world.owner, 2, (access) => cancel(access, before));
}

/** One look of `keys run`, after all blocks have become final. Like the agent, it goes on after an error. */
export async function agent(world: World): Promise<void> {
  if (world.hasMesh) await world.ledger.finalise();
  await world.owner.command((access) => learnKeys(access).then(() => keepUp(access))).catch(ignore);
}
