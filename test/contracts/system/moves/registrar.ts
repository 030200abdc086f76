/** Calls of a registrar. Most concern fleet 1, and a few devices of its first batch. */
import { SCOPES } from "../../mesh.js";
import { BATCH, HOLDERS, type MapStruct, POLICY, mapOf } from "../../shard-map-fixture.js";
import type { Actor, Move, Moves } from "../actor.js";
import type { Place } from "../place.js";

export { BATCH };
export const DEVICES = [1n, 2n, 260n];
export const SCOPE = "grp:city";

export const anyDevice = (a: Actor): bigint => a.dice.pick(DEVICES);

export function entriesOf(device: bigint): [words: bigint[], masks: bigint[]] {
  return [[device / 256n], [1n << (device % 256n)]];
}

export async function anyGrant(a: Actor): Promise<bigint> {
  return BigInt(1 + a.dice.below(Number(await a.place.fleets.grantCount()) || 1));
}

/** The account that manages fleet 1. */
export async function registrarAt({ fleets }: Place): Promise<string> {
  return (await fleets.grantOf((await fleets.fleetOf(1)).grantId)).registrar;
}

export async function nextMap(a: Actor, subject: bigint): Promise<MapStruct> {
  const version = (await a.place.shards.latestVersion(1, subject)) + 1n;
  return mapOf({ version, validFrom: a.now, validUntil: a.now + 300 * 86_400, root: a.dice.word() });
}

async function anyVersion(a: Actor): Promise<[fleetId: bigint, subject: bigint, version: bigint]> {
  const subject = a.mostly(0n, anyDevice(a) + 1n);
  return [1n, subject, a.mostly(await a.place.shards.latestVersion(1, subject), 1n)];
}

async function nextBase({ place }: Actor): Promise<bigint> {
  return (((await place.fleets.nextIndex()) + 255n) / 256n) * 256n;
}

/** Sends a move from the fleet's registrar if the party holds that account, and otherwise from another of its own. */
function asRegistrar(move: Move): Move {
  return async (a, wish) => {
    a.sendAs([await registrarAt(a.place)]);
    a.sendAs(a.party.registrars);
    return move(a, wish);
  };
}

/** Sends a move from the registrar of a grant, preferably one that the party holds. */
function withGrant(move: (a: Actor, grantId: bigint) => ReturnType<Move>): Move {
  return async (a) => {
    const grantId = a.mostly(await a.place.fleets.grantCount(), await anyGrant(a));
    a.sendAs([(await a.place.fleets.grantOf(grantId)).registrar]);
    return move(a, grantId);
  };
}

export const REGISTRAR_MOVES = {
  "fleets.registerFleet": withGrant(async (a, grantId) => {
    const batch = [BATCH.manifestRoot, await nextBase(a), BATCH.count] as const;
    return a.place.fleets.registerFleet.populateTransaction(grantId, SCOPES, POLICY, ...batch);
  }),
  "fleets.takeFleet": withGrant((a, grantId) =>
    a.place.fleets.takeFleet.populateTransaction(1, grantId, SCOPES, POLICY),
  ),
  "fleets.appendBatch": asRegistrar(async (a) =>
    a.place.fleets.appendBatch.populateTransaction(1, a.dice.word(), await nextBase(a), 10),
  ),
  "fleets.offerFleet": asRegistrar((a) =>
    a.place.fleets.offerFleet.populateTransaction(1, a.dice.pick(a.party.registrars)),
  ),
  "revocations.hold": asRegistrar((a) =>
    a.place.revocations.hold.populateTransaction(BATCH, ...entriesOf(anyDevice(a))),
  ),
  "revocations.release": asRegistrar((a) =>
    a.place.revocations.release.populateTransaction(BATCH, ...entriesOf(anyDevice(a))),
  ),
  "shards.rotate": asRegistrar(async (a) =>
    a.place.shards.rotate.populateTransaction(1, await nextMap(a, 0n), HOLDERS),
  ),
  "shards.rotateDevice": asRegistrar(async (a) => {
    const index = anyDevice(a);
    return a.place.shards.rotateDevice.populateTransaction(BATCH, index, await nextMap(a, index + 1n), HOLDERS);
  }),
  "shards.shorten": asRegistrar(async (a) =>
    a.place.shards.shorten.populateTransaction(...(await anyVersion(a)), a.now + 1, 0),
  ),
  "shards.invalidate": asRegistrar(async (a) =>
    a.place.shards.invalidate.populateTransaction(...(await anyVersion(a))),
  ),
  "shards.replaceHolders": asRegistrar(async (a) =>
    a.place.shards.replaceHolders.populateTransaction(...(await anyVersion(a)), a.dice.word()),
  ),
  "shards.limitScope": asRegistrar((a) => a.place.shards.limitScope.populateTransaction(1, SCOPE, a.now + 600)),
  "shards.limitDevice": asRegistrar((a) =>
    a.place.shards.limitDevice.populateTransaction(BATCH, anyDevice(a), a.now + 600),
  ),
  "shards.addHolder": asRegistrar((a) =>
    a.place.shards.addHolder.populateTransaction(BATCH, anyDevice(a), a.dice.word(), "holder.example:8443"),
  ),
  "shards.removeHolder": asRegistrar((a) => a.place.shards.removeHolder.populateTransaction(BATCH, anyDevice(a))),
  "attestations.changePolicy": asRegistrar((a) =>
    a.place.attestations.changePolicy.populateTransaction(1, a.mostly("0xa0", "0x")),
  ),
} satisfies Moves;
