/** Events of machines and time: crashes, backups, failed custodians and their repair. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { needsApproval, positionOf } from "../../../../src/custody/core/plan.js";
import { revokedPins } from "../custodian-servers.js";
import { occupyStandby, send, withholdRefresh } from "./attacks.js";
import type { Client } from "./client.js";
import { agent, approve, complete, createAgain, newestOf, replacing } from "./commands.js";
import type { Machine } from "./machine.js";
import { expectOwnerUses } from "./rules.js";
import type { Step } from "./steps.js";
import { MONTH, SILENCE, type World } from "./world.js";

/** Looks of the custodians, half the time of silence apart: three attempts to reach the silent one, and a turn for each of two others. */
const REPAIR_LOOKS = 5;

export async function month(world: World, { after }: Step<"month">): Promise<void> {
  const { plan } = world.record;
  await world.pass(MONTH);
  // The refresh of a listed key can wait for the agent.
  if (after === "deleted" || plan.mandate === undefined || world.hasMesh || world.isCrowded) return;
  expect((await newestOf(world.owner)).plan.version, "the version after a month").to.be.above(plan.version);
}

export function crash(world: World, { values: { place } }: Step<"crash">): Promise<void> {
  return world.machineAt(place).crash();
}

export async function restart(world: World, { values: { from } }: Step<"restart">): Promise<void> {
  const machine = world.machines.find(({ isRunning }) => !isRunning) as Machine;
  if (from === "disk") return machine.restart();
  await machine.backUp();
  await machine.restore();
}

export async function backUp(world: World): Promise<void> {
  world.backups.get(world.owner)?.push(await world.owner.copyTo(world.newPath()));
  for (const machine of world.machines) await machine.backUp();
}

export async function restore(world: World, { values: { age } }: Step<"restore">): Promise<void> {
  const backups = world.backups.get(world.owner) as Client[];
  await world.owner.restoreFrom(backups.at(age === "first" ? 0 : -1 - (age % backups.length)) as Client);
  if (world.hasMesh) await world.owner.addMesh();
  await createAgain(world);
}

export async function fail(world: World, { values: { cause, place, withholds }, before }: Step<"fail">): Promise<void> {
  const liar = world.liars.find(({ target }) => positionOf(world.record.plan, target.pin) !== undefined);
  const machine = (cause === "lie" ? liar : undefined) ?? world.machineAt(place);
  const mayWithhold = before === "active" && !world.hasMesh && world.liars.includes(machine);
  world.lastRefresh = mayWithhold && withholds === "refresh" ? await withholdRefresh(world, machine) : undefined;
  world.failed = { machine, cause };
  if (cause === "revoked") revokedPins.add(bytesToHex(machine.target.pin));
  else if (cause === "lie") machine.server.lie();
  else await (cause === "silent" ? machine.crash() : machine.restore());
  machine.isOutdated ||= cause === "silent" || cause === "outdated";
}

/**
 * Custodians have to replace a revoked or silent one by themselves, if one is on standby, whatever a thief has dealt. A liar
 * is proven only if the client has asked it, and one that has lost its shares still answers: these can take the approvers.
 */
export async function repair(world: World, { values }: Step<"repair">): Promise<void> {
  const { machine, cause } = world.failed as NonNullable<World["failed"]>;
  const isThere = async (): Promise<boolean> => {
    world.record = await newestOf(world.owner);
    return positionOf(world.record.plan, machine.target.pin) !== undefined;
  };
  // Repairs of a listed key resume once the agent has run.
  await agent(world);
  const hasStandby = (world.record.plan.mandate?.standby.length ?? 0) > 0;
  if (values.thief === "occupy") await occupyStandby(world);
  const looks = hasStandby ? REPAIR_LOOKS : 0;
  for (let look = 0; look < looks && (await isThere()); look++) await world.pass(SILENCE / 2);
  const isAutomatic = !(await isThere());
  if (!isAutomatic) {
    const isOwed = hasStandby && !world.isObstructed && (cause === "revoked" || cause === "silent");
    expect(isOwed, "custodians have not replaced the failed one").to.equal(false);
    await approve(world, await replacing(world, machine.target, "custodian"));
    await complete(world, "never");
  }
  world.failed = undefined;
  world.approved = undefined;
  // The machine returns, since it keeps other keys.
  revokedPins.delete(bytesToHex(machine.target.pin));
  await machine.restart();
  // One look lists the repair, and the next one has older shares erased.
  for (let look = 0; look < 2; look++) await agent(world);
  if (values.next === "outage") await finishDuringOutage(world, machine, values.place);
  else if (isAutomatic && !world.hasMesh && !world.isObstructed) await expectFinal(world, machine);
}

/** No refresh that a thief has withheld brings the replaced custodian back. */
async function expectFinal(world: World, replaced: Machine): Promise<void> {
  const { stolen } = world;
  for (const version of world.withheld) {
    const before = world.versions.get(bytesToHex(version.record.plan.previous as Uint8Array));
    if (before === undefined || needsApproval(version.record.plan, before.plan)) return;
    if (stolen && equalBytes(version.by.pin, stolen.identity.pin)) await send(world, version, world.machines);
  }
  const { plan } = await newestOf(world.owner);
  expect(positionOf(plan, replaced.target.pin), "the place of the replaced custodian").to.equal(undefined);
}

/** A repaired key tolerates another failure, whichever version a thief finishes then. */
async function finishDuringOutage(world: World, replaced: Machine, place: number): Promise<void> {
  const { stolen } = world;
  const version = stolen && world.withheld.findLast(({ by }) => equalBytes(by.pin, stolen.identity.pin));
  if (version === undefined) return;
  world.record = await newestOf(world.owner);
  const away = [replaced, world.machineAt(place)];
  for (const machine of away) await machine.crash();
  await send(
    world,
    version,
    world.record.plan.custodians.map((one) => world.machineOf(one)),
  );
  await expectOwnerUses(world, "active");
  for (const machine of away) await machine.restart();
}
