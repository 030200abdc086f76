/** Policies and batches of fleets, and the hashes by which the FleetRegistry stores them. */
import { AbiCoder, dataSlice, keccak256 } from "ethers";

import { INTERFACES } from "./contracts.js";
import type { LedgerEventNamed } from "./events.js";

export type Policy = LedgerEventNamed<"FleetRegistered">["args"]["policy"];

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
