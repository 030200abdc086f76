/** Sizes of the attestation log's transactions, which decide their cost on layer 2. */
import { dataLength } from "ethers";

import { enforceCall } from "../src/attestation/ledger/attestation-holds.js";
import { INTERFACES } from "../src/ledger/contracts.js";
import { DeadlineTable } from "../src/attestation/core/attestation-deadlines.js";

/** Signature, nonce, fees and addresses of a transaction of type 2, rounded up. */
const ENVELOPE_BYTES = 120;
const WORDS = 4_096;

/** Deadlines in the words of a million devices. All devices of the first word have one, and its first device has missed it. */
export function tableOfMillion(now: number): DeadlineTable {
  const indexes = [
    ...Array.from({ length: 256 }, (_, i) => i),
    ...Array.from({ length: WORDS - 1 }, (_, i) => 256 * (i + 1)),
  ];
  const beat = (index: number) => ({
    index,
    fleetId: 1,
    term: 1,
    issued: now,
    deadline: index === 0 ? now : now + 86_399,
  });
  return new DeadlineTable().after(indexes.map(beat));
}

/** Returns the bytes of a batch, and of a hold among a million devices, without compression. */
export function attestationBytes(): { readonly batch: number; readonly hold: number } {
  const { inputs } = INTERFACES.attestations.getFunction("append") ?? { inputs: [] };
  const words = inputs.reduce((sum, { components }) => sum + (components?.length ?? 1), 0);
  const table = tableOfMillion(1);
  const hold = enforceCall(
    table,
    table.words.slice(0, 1).map((word) => ({ word })),
  );
  return { batch: ENVELOPE_BYTES + 4 + 32 * words, hold: ENVELOPE_BYTES + dataLength(hold) };
}
