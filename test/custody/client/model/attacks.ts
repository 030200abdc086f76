/**
 * Events of attackers. They send requests of the protocol with any content, and know every record. Custodians may accept or refuse
 * them: only the rules after the step count.
 */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { dealKey, storeKey } from "../../../../src/custody/core/ceremony.js";
import type { Target } from "../../../../src/custody/core/mandate.js";
import { STEP, signMessage } from "../../../../src/custody/core/message.js";
import { type KeyPlan, custodianNonce, customerNonce, planId, positionOf } from "../../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../../src/custody/core/record.js";
import { mandatedPlan } from "../../../../src/custody/core/succession.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { messageSigner } from "../../../../src/custody/node/custodian.js";
import { withhold } from "../../node/custody-world.js";
import { ignore } from "./commands.js";
import type { Machine } from "./machine.js";
import type { Actor, Attacker, Step, Values } from "./steps.js";
import { MONTH, type Withheld, type World } from "./world.js";

const LAST_VERSION = 0xffff_ffff;

/** Of dishonest custodians, one that stays in the key acts if there is one. */
function identityOf(world: World, by: Actor): TlsIdentity {
  if (by === "owner") return world.owner.identity;
  const all = world.identitiesOf(by);
  const isStaying = (one: TlsIdentity): boolean =>
    positionOf(world.record.plan, one.pin) !== undefined && one !== world.failed?.machine.server.identity;
  return all.find(isStaying) ?? (all[0] as TlsIdentity);
}

/** The next version with the same terms. */
function refreshOf(before: KeyRecord, nonce: Uint8Array): KeyPlan {
  return { ...before.plan, version: before.plan.version + 1, previous: recordDigest(before), nonce };
}

/** The next version, with which the attacker would own and use the key. */
function takeoverOf(before: KeyRecord, nonce: Uint8Array, { pin }: TlsIdentity): KeyPlan {
  const { policy } = before.plan;
  return { ...refreshOf(before, nonce), customer: pin, policy: { ...policy, users: [pin, new Uint8Array(32)] } };
}

/** A repair of the failed custodian, or else of an honest one. Rivals take different custodians from standby. */
function repairOf(world: World, before: KeyRecord, nonce: Uint8Array, rival: number): KeyPlan {
  const { mandate, custodians } = before.plan;
  const standby = mandate?.standby[rival % mandate.standby.length];
  if (standby === undefined) return refreshOf(before, nonce);
  const place = world.failed && positionOf(before.plan, world.failed.machine.target.pin);
  return mandatedPlan(before, new Map([[place ?? custodians.length - 1, standby]]), nonce);
}

export async function deal(world: World, { by, values }: Step<"deal">): Promise<void> {
  const identity = identityOf(world, by);
  const dealt: Withheld[] = [];
  let previous = world.record;
  for (let i = 0; i < values.versions; i++) {
    const plan = planOf(world, previous, identity, values, i);
    const coordination = world.as(identity).coordination(plan, previous);
    const agreed = await dealKey({ plan, previous }, coordination).catch(ignore);
    // Also a run that some custodians have refused takes up a place at the others.
    world.isCrowded ||= by === "thief" || by === "liar";
    world.isObstructed ||= by === "liar";
    if (agreed === undefined) continue;
    const { record } = agreed;
    world.note(record);
    if (values.stored !== "all") {
      for (const { target } of world.reached({ to: values.stored, place: values.place })) {
        const position = positionOf(plan, target.pin);
        if (position !== undefined) await coordination.ask(position, STEP.store, agreed.verdicts).catch(ignore);
      }
      continue;
    }
    const receipts = await storeKey(agreed, coordination).catch(ignore);
    if (receipts === undefined) continue;
    dealt.push({ record, receipts, by: identity });
    if (values.as === "chain") previous = record;
  }
  const first = values.first === "finished" ? dealt.shift() : undefined;
  if (first !== undefined) await send(world, first, world.machines);
  world.withheld.push(...dealt);
}

/** A thief has a refresh stored that ties with a change in the order of versions. */
export async function copyNonce(world: World, { plan: change }: KeyRecord): Promise<void> {
  const before = world.versions.get(bytesToHex(change.previous as Uint8Array));
  if (world.stolen === undefined || before === undefined) return;
  const twin = await withhold(world.as(world.stolen.identity), refreshOf(before, change.nonce), before).catch(ignore);
  if (twin !== undefined) world.note(twin.record);
}

/** A thief begins the repair that is due, refreshes the result, and withholds both. */
export async function occupyStandby(world: World): Promise<void> {
  if (world.stolen === undefined || world.record.plan.mandate?.standby[0] === undefined) return;
  const [by, nonce] = [world.as(world.stolen.identity), customerNonce(2 ** 47, randomBytes)];
  const repair = await withhold(by, repairOf(world, world.record, nonce, 0), world.record).catch(ignore);
  if (repair !== undefined) await withhold(by, refreshOf(repair.record, nonce), repair.record).catch(ignore);
}

/** A dishonest custodian begins a refresh as soon as it is due, and gives the receipts only to itself. */
export async function withholdRefresh(world: World, { server, target }: Machine): Promise<KeyRecord | undefined> {
  await world.clock.advance(1_000 * MONTH);
  const by = world.as(server.identity);
  const refresh = await withhold(by, refreshOf(world.record, custodianNonce(randomBytes)), world.record).catch(ignore);
  if (refresh === undefined) return undefined;
  world.note(refresh.record);
  await by.finish(target, refresh.record, refresh.receipts);
  return refresh.record;
}

function planOf(world: World, before: KeyRecord, by: TlsIdentity, values: Values<"deal">, rival: number): KeyPlan {
  // The customer's nonces are ordered by their time, which an attacker chooses.
  const nonce = values.nonce === "customer" ? customerNonce(2 ** 47 + rival, randomBytes) : custodianNonce(randomBytes);
  if (values.terms === "own") return takeoverOf(before, nonce, by);
  return values.terms === "same" ? refreshOf(before, nonce) : repairOf(world, before, nonce, rival);
}

export async function finish(world: World, { by, values: { which, to, place } }: Step<"finish">): Promise<void> {
  const identities = world.identitiesOf(by as Attacker);
  const own = world.withheld.filter((one) => identities.some(({ pin }) => equalBytes(pin, one.by.pin)));
  const version = own.at(which === "oldest" ? 0 : -1);
  if (version === undefined) return;
  const chosen = world.machineAt(place);
  const machines = world.machines.filter((one) => to === "all" || (one === chosen) === (to === "one"));
  await send(world, version, machines);
  // The others can still get it later.
  if (to === "all") world.withheld = world.withheld.filter((one) => one !== version);
}

export async function send(
  world: World,
  { by, record, receipts }: Withheld,
  machines: readonly Machine[],
): Promise<void> {
  for (const { target } of machines) await world.as(by).finish(target, record, receipts).catch(ignore);
}

/** The record has invented custodians, whose receipts the attacker signs itself. */
export async function forge(world: World, { by, values }: Step<"forge">): Promise<void> {
  const identity = identityOf(world, by);
  const victim = values.key === "owner" || by === "neighbour" ? world.record : world.neighbourKey;
  const invented = await Promise.all(victim.plan.custodians.map(async () => tlsIdentity(await generateTlsKey())));
  const version = { first: 1, next: victim.plan.version + 1, last: LAST_VERSION }[values.version];
  const standby: Target[] = values.as === "standby" ? world.machines.map(({ target }) => target).slice(0, 16) : [];
  const plan: KeyPlan = {
    ...victim.plan,
    version,
    previous: version === 1 ? null : recordDigest(victim),
    customer: values.customer === "own" ? identity.pin : victim.plan.customer,
    custodians: victim.plan.custodians.map((one, i) => ({ ...one, pin: (invented[i] as TlsIdentity).pin })),
    mandate: { standby, silence: 3_600, refresh: 0, isListed: false },
  };
  const record = { plan, keys: victim.keys };
  const content = { plan: planId(plan), step: STEP.store, transcript: new Uint8Array(32), body: recordDigest(record) };
  const receipts = invented.map((one) => signMessage(content, messageSigner(one)));
  await send(world, { by: identity, record, receipts }, world.machines);
}

/** Requests a takeover and the deletion at each custodian. The next steps show whether either has an effect. */
export function demand(world: World, { by, values, before }: Step<"demand">): Promise<void> {
  const machines = world.reached(before === "handover" ? values : { to: "all", place: 0 });
  return demandAt(world, identityOf(world, by), machines);
}

async function demandAt(world: World, identity: TlsIdentity, machines: readonly Machine[]): Promise<void> {
  const { record } = world;
  const plan = takeoverOf(record, customerNonce(2 ** 47, randomBytes), identity);
  for (const { target } of machines) {
    await world.as(identity).change(target, plan.keyId, plan).catch(ignore);
    await world.as(identity).delete(target, plan.keyId, false).catch(ignore);
  }
}

/** The moves of a thief, if there is one, just before the new client finishes a handover. */
export async function interfere(world: World, values: Values<"complete">, { plan }: KeyRecord): Promise<void> {
  if (world.stolen === undefined) return;
  const { identity } = world.stolen;
  const machines = world.reached(values);
  const joining = plan.custodians
    .filter(({ pin }) => positionOf(world.record.plan, pin) === undefined)
    .map((one) => world.machineOf(one));
  const version = world.withheld.findLast(({ by }) => equalBytes(by.pin, identity.pin));
  for (const move of [values.first, values.second]) {
    if (move === "demand") await demandAt(world, identity, machines);
    if (move === "finish" && version !== undefined) await send(world, version, [...machines, ...joining]);
    for (const { target } of move === "cancel" ? machines : []) {
      await world.as(identity).change(target, world.record.plan.keyId, undefined).catch(ignore);
    }
  }
}

/** Tries to cancel all requests at each custodian, without being the client. */
export async function cancelAsOutsider(world: World, { by }: Step<"cancel">): Promise<void> {
  const client = world.as(identityOf(world, by));
  const { keyId, custodians } = world.record.plan;
  for (const target of custodians) {
    await client.change(target, keyId, undefined).catch(ignore);
    await client.delete(target, keyId, true).catch(ignore);
  }
}

/** Tries a whole refresh, without being the client. */
export function refreshAsOutsider(world: World, step: Step<"refresh">): Promise<void> {
  const values = {
    versions: 1,
    as: "chain",
    terms: "same",
    nonce: "customer",
    first: "finished",
    stored: "all",
    place: 0,
  } as const;
  return deal(world, { ...step, event: "deal", values });
}
