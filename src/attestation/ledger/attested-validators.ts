/**
 * Rules for meshes whose validators have to be attested (docs/protocol.md, section 22.8). Members apply them beside the draw,
 * which knows of a passed deadline only by its hold, and in earlier contracts not at all.
 */
import type { Projection } from "../../base/ledger/projection.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";

/** @param time seconds since 1970 */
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
