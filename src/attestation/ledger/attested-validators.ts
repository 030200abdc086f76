/**
 * Eligibility check for meshes that require attested validators (docs/protocol/attestation.md, section 8). Members
 * apply it in addition to the draw. The draw excludes a validator that missed its attestation deadline only once its
 * device is on hold, and in older contracts not at all.
 */
import type { Projection } from "../../ledger/projection.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";

/**
 * Returns whether a validator satisfies the mesh's attestation requirement, if there is one.
 * @param time seconds since 1970
 */
export function isAttestedValidator(
  projection: Pick<Projection, "attestation" | "member">,
  table: DeadlineTable,
  account: string,
  time: number,
): boolean {
  if (!projection.attestation.isTrusted("validators")) return false;
  const { validatorFleet } = projection.attestation;
  const policy = projection.attestation.policyOf(validatorFleet);
  if (policy === undefined) return true;
  const device = deviceOfOperator(projection.member(account)?.operator ?? "");
  if (device === undefined) return false;
  return table.deadlineOf(device, { fleetId: Number(validatorFleet), term: Number(policy.term) }) > time;
}
