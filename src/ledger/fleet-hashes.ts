/** Grants, fleets, policies and batches, and the hashes by which the FleetRegistry stores them. */
import { AbiCoder, dataSlice, keccak256 } from "ethers";

import { INTERFACES } from "./contracts.js";
import type { LedgerEventNamed } from "./events.js";

export type Policy = LedgerEventNamed<"FleetRegistered">["args"]["policy"];

export interface Grant {
  readonly grantId: bigint;
  /** Zero if the grant was cancelled. */
  readonly registrar: string;
  readonly scopes: readonly string[];
  /** The number of device indexes originally granted. */
  readonly indexes: bigint;
  /** How many of the registrar's devices may become validator candidates, as originally granted. */
  readonly candidates: bigint;
  readonly expiry: bigint;
}

export interface Fleet {
  readonly fleetId: bigint;
  /** The grant that the fleet currently belongs to. */
  readonly grantId: bigint;
  /** The grant's registrar, or the zero address if the grant was cancelled. */
  readonly registrar: string;
  readonly policy: Policy;
  /** The first 24 bytes of keccak256(abi.encode(policy)). */
  readonly policyHash: string;
  readonly batches: readonly Batch[];
}

/** Devices [base, base + count) of a fleet. */
export interface Batch {
  readonly fleetId: bigint;
  readonly batch: bigint;
  readonly manifestRoot: string;
  readonly base: bigint;
  readonly count: bigint;
  readonly blockNumber: number;
}

const POLICY_TYPE = INTERFACES.fleets.getEvent("FleetRegistered")?.inputs.find((input) => input.name === "policy");

/** The first 24 bytes of keccak256(abi.encode(policy)), as stored on the ledger. */
export function policyHash(policy: Policy): string {
  return dataSlice(keccak256(AbiCoder.defaultAbiCoder().encode([POLICY_TYPE ?? ""], [policy])), 0, 24);
}

/** keccak256(abi.encode(fleetId, batch, manifestRoot, base, count)), as stored on the ledger. */
export function batchHash(batch: Omit<Batch, "blockNumber">): string {
  const { fleetId, manifestRoot, base, count } = batch;
  return keccak256(
    AbiCoder.defaultAbiCoder().encode(
      ["uint64", "uint32", "bytes32", "uint64", "uint64"],
      [fleetId, batch.batch, manifestRoot, base, count],
    ),
  );
}
