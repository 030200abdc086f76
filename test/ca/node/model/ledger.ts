/** Feeds the validators' projection with the events of a mesh that has the default parameters. */
import { hexlify, toBeHex } from "ethers";

import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { currentPeriod } from "../../../../src/ca/core/issuance-rules.js";
import { scopeOfNameSpace } from "../../../../src/ca/core/names/name-grants.js";
import { issuanceLedger } from "../../../../src/ca/node/issuing/issuing.js";
import type { Projection } from "../../../../src/ledger/projection.js";
import type { EstWorld } from "../../../est/node/est-world.js";
import { ledgerEvent } from "../../../ledger/support/events.js";
import { NOW, facts, identify, makeRoot, meshId, rootHolder, seed } from "../../core/fixtures.js";

export const DAY = 86_400;
export const HEAD_SECONDS = 1_800;
export const GRACE_SECONDS = DAY;
/** Devices in a fleet's first batch. Only this batch has a real manifest. */
export const FIRST_BATCH = 256;
const PARAMETERS = {
  certificatePeriodSeconds: BigInt(DAY),
  headLifetimeSeconds: BigInt(HEAD_SECONDS),
  phaseSeconds: 600n,
};
const VALIDITY = { notBefore: NOW - DAY, notAfter: NOW + 40 * 365 * DAY };

export interface Range {
  readonly base: number;
  readonly count: number;
}

export interface FleetTerms {
  readonly count: number;
  readonly lifetime: number;
  readonly quota: number;
}

const entryOf = (word: number, mask: bigint): string => toBeHex(word, 4).slice(2) + toBeHex(mask, 32).slice(2);

function entriesOf({ base, count }: Range): string {
  let entries = "0x";
  for (let word = base >> 8; 256 * word < base + count; word++) {
    const [from, to] = [Math.max(0, base - 256 * word), Math.min(256, base + count - 256 * word)];
    entries += entryOf(word, (1n << BigInt(to)) - (1n << BigInt(from)));
  }
  return entries;
}

export class ModelLedger {
  readonly projection: Projection;
  /** The index at which the next batch begins. */
  nextBase = 1_024;
  readonly #world: EstWorld;
  readonly #times = [NOW, NOW];
  readonly #grants = new Map<string, bigint>();
  #lastFleet = 1;

  constructor(world: EstWorld) {
    [this.#world, this.projection] = [world, world.signingStatus.projection];
    Object.assign(this.projection.genesis?.parameters ?? {}, PARAMETERS);
  }

  get block(): number {
    return this.#times.length - 1;
  }

  timeOf(block: number): number {
    return this.#times[block] as number;
  }

  /** Returns the period whose quota a device uses now. */
  periodOf(index: number): number {
    return this.#period(index).period;
  }

  /** Returns the time at which that period ends. */
  endOfPeriod(index: number): number {
    return this.#period(index).ends;
  }

  #period(index: number): ReturnType<typeof currentPeriod> {
    return currentPeriod(issuanceLedger(this.projection, this.#world.signingStatus.expectLedger()), index);
  }

  /** Finalises a block with these events. */
  mine(...events: readonly (readonly [contract: string, name: string, args: object])[]): void {
    const { now, signingStatus } = this.#world;
    this.#times.push(now);
    this.projection.time = now;
    for (const event of events) this.projection.apply(ledgerEvent(...event, { blockNumber: this.block }));
    Object.assign(signingStatus, { finalised: { number: this.block, timestamp: now } });
  }

  /** Certifies the group keys as the founder of a new mesh does. @param names the name spaces that the root permits */
  async certify(names: readonly string[]): Promise<void> {
    const common = { ...VALIDITY, serial: seed("serial").slice(0, 16), sign: rootHolder.sign };
    const root = await makeRoot(rootHolder, VALIDITY);
    identify(this.projection, root);
    const { keys } = this.#world.signingStatus.inOffice().committee;
    const content = { root, facts: { ...facts, keys }, names, secondListFormat: true };
    const certificate = hexlify(await createCrossCertificate({ ...common, ...content }));
    this.mine(["anchor", "KeysCertified", { generation: 1n, certificate }]);
  }

  grant(registrar: string, spaces: readonly string[]): void {
    const grantId = BigInt(this.projection.grants.size + 1);
    const scopes = ["grp:city", ...spaces.map(scopeOfNameSpace)];
    this.#grants.set(registrar, grantId);
    this.mine([
      "fleets",
      "GrantGiven",
      { grantId, registrar, scopes, indexes: 1n << 24n, candidates: 0n, expiry: 1n << 39n },
    ]);
  }

  /** Registers a fleet with two batches from `nextBase`, and returns the fleet's number. */
  register(registrar: string, { count, lifetime, quota }: FleetTerms, manifestRoot: Uint8Array): number {
    const fleetId = BigInt(++this.#lastFleet);
    const policy = {
      scopes: ["grp:city"],
      maximumLifetime: BigInt(lifetime),
      quota: BigInt(quota),
      joinMethods: BigInt(JOIN_METHOD.csr),
      graceSeconds: BigInt(GRACE_SECONDS),
    };
    const batches = [FIRST_BATCH, count - FIRST_BATCH].map((size, i) => ({
      fleetId,
      batch: BigInt(i),
      manifestRoot: hexlify(manifestRoot),
      base: BigInt(this.nextBase + i * FIRST_BATCH),
      count: BigInt(size),
    }));
    this.mine(
      ["fleets", "FleetRegistered", { fleetId, grantId: this.#grants.get(registrar), policy }],
      ...batches.map((batch) => ["fleets", "BatchAppended", batch] as const),
    );
    this.nextBase += 256 * Math.ceil(count / 256);
    return this.#lastFleet;
  }

  list(event: "Revoked" | "Held" | "Released", range: Range): void {
    this.mine(["revocations", event, { entries: entriesOf(range), reason: 0n }]);
  }

  /** @param isDated false for the contracts up to release 4, whose transfers validators do not date */
  transfer(fleetId: number, registrar: string, isDated: boolean): void {
    const args = { fleetId: BigInt(fleetId), grantId: this.#grants.get(registrar) as bigint, registrar };
    if (isDated) this.projection.dateTransfer(args, this.#world.now);
    this.mine(["fleets", "FleetTransferred", args]);
  }

  /** Completes a move to new contracts. @param uncopied fleets that were registered after the copying began */
  move(uncopied: readonly number[]): void {
    const { fleets, bitmap } = this.projection;
    const copied = [...fleets.values()].filter(({ fleetId }) => !uncopied.includes(Number(fleetId)));
    const copyOf = (part: "revoked" | "held") => {
      const words = bitmap.touchedWords().map((word) => entryOf(word, bitmap.at(word, this.block)[part]));
      return { entries: `0x${words.join("")}`, reason: 0n };
    };
    this.mine(
      ["anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters: PARAMETERS }],
      ...copied.map(({ fleetId, grantId }) => ["fleets", "FleetAdopted", { fleetId, grantId }] as const),
      ...copied.flatMap(({ batches }) => batches.map((batch) => ["fleets", "BatchAppended", batch] as const)),
      ["revocations", "Revoked", copyOf("revoked")],
      ["revocations", "Held", copyOf("held")],
      ["fleets", "AdoptionClosed", { nextIndex: BigInt(this.nextBase) }],
    );
  }
}
