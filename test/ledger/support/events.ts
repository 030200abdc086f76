/** Events of the ledger, as its follower passes them to a projection. */
import { hexlify } from "ethers";

import type { LedgerEvent } from "../../../src/ledger/events.js";
import type { Projection } from "../../../src/ledger/projection.js";
import type { FleetPolicy } from "../../../src/ca/core/issuance-rules.js";

/** Returns an event, by default the first one of block 1. */
export function ledgerEvent(
  contract: string,
  name: string,
  args: object,
  place: Partial<Pick<LedgerEvent, "blockNumber" | "logIndex">> = {},
): LedgerEvent {
  return { contract, name, args, blockNumber: 1, transactionHash: "0x", logIndex: 0, ...place } as LedgerEvent;
}

/** Returns a function that applies an event of block 1 to a projection. */
export function applierTo(projection: Projection): (contract: string, name: string, args: object) => void {
  return (contract, name, args) => projection.apply(ledgerEvent(contract, name, args));
}

/** A fleet with one batch, and the grant for it, which has the fleet's number. */
export interface TestFleet {
  readonly fleetId: number;
  readonly policy?: Partial<FleetPolicy>;
  readonly batch?: number;
  readonly base: number;
  readonly count: number;
  /** 32 bytes. */
  readonly manifestRoot?: Uint8Array;
  /** Address. */
  readonly registrar?: string;
  /** Devices that can become candidates until `expiry`. */
  readonly candidates?: bigint;
  readonly expiry?: bigint;
}

const POLICY: FleetPolicy = { scopes: ["grp:a"], maximumLifetime: 60, quota: 1, joinMethods: 3, graceSeconds: 0 };

/** Applies the events that give a fleet to another registrar, under a new grant. */
export function transferFleet(projection: Projection, fleetId: number, registrar: string): void {
  const [apply, grantId] = [applierTo(projection), BigInt(1_000 + projection.grants.size)];
  apply("fleets", "GrantGiven", { grantId, registrar, scopes: [], indexes: 1n, candidates: 0n, expiry: 1n << 40n });
  apply("fleets", "FleetTransferred", { fleetId: BigInt(fleetId), grantId, registrar });
}

/** Applies the events of a fleet's registration. */
export function registerFleet(projection: Projection, fleet: TestFleet): void {
  const { registrar = `0x${"1".padStart(40, "0")}`, manifestRoot = new Uint8Array(32) } = fleet;
  const { candidates = 0n, expiry = 1n, batch = 0 } = fleet;
  const [fleetId, base, count] = [fleet.fleetId, fleet.base, fleet.count].map(BigInt) as [bigint, bigint, bigint];
  const { scopes, ...limits } = { ...POLICY, ...fleet.policy };
  const numbers = Object.fromEntries(Object.entries(limits).map(([name, value]) => [name, BigInt(value)]));
  const apply = applierTo(projection);
  apply("fleets", "GrantGiven", { grantId: fleetId, registrar, scopes, indexes: count, candidates, expiry });
  apply("fleets", "FleetRegistered", { fleetId, grantId: fleetId, policy: { scopes, ...numbers } });
  const root = hexlify(manifestRoot);
  apply("fleets", "BatchAppended", { fleetId, batch: BigInt(batch), manifestRoot: root, base, count });
}
