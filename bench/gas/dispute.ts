/**
 * A receiver proves that its share is invalid, with 17 commitments and 25 seats: decided and slashed in one
 * transaction.
 */
import type { GroupName } from "../../src/base/crypto/group.js";
import { deployMesh } from "../../test/contracts/ceremony-fixture.js";
import type { GasFigure } from "../figure.js";

const SEATS = 25;
const THRESHOLD = 17;

async function gasOfDispute(half: GroupName): Promise<number> {
  const mesh = await deployMesh(SEATS);
  await mesh.ceremony.startKeyGeneration();
  await mesh.seatAll();
  await mesh.deal(1, mesh.spoilShare(1, SEATS, half));
  for (let seat = 2; seat <= THRESHOLD; seat++) await mesh.deal(seat);
  await mesh.advanceLate();
  const { gasUsed } = await mesh.complain(1, SEATS, half);
  const { disqualified } = await mesh.status();
  if (disqualified !== 2n) throw new Error(`the dealer of a bad share was not disqualified: ${disqualified}`);
  return Number(gasUsed);
}

/** A dispute about the BLS12-381 share. */
export const dispute17: GasFigure = {
  operation: "dispute17",
  goal: 320_000,
  best: 106_000,
  source: "EthDKG at n = 8; 1.5M at n = 256",
  measure: () => gasOfDispute("g1"),
};

/** A dispute about the Ed25519 share, for which there is no precompile. */
export const disputeEd25519: GasFigure = {
  operation: "disputeEd25519",
  goal: 320_000,
  best: 500_000,
  source: "one Ed25519 signature check elsewhere",
  measure: () => gasOfDispute("ed25519"),
};
