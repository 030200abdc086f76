/**
 * Rules for meshes whose validators have to be attested (docs/protocol.md, section 22.8). Members apply them beside the draw,
 * which knows of a passed deadline only by its hold, and in earlier contracts not at all.
 */
import type { Projection } from "../../base/ledger/projection.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";
import { refused } from "../../base/statements/errors.js";
import { quorumOf } from "../../base/statements/quorum.js";

/** Whether a candidate is attested, or need not be. */
export type IsAttested = (account: string) => boolean;

/** @param time seconds since 1970 */
export function isAttestedValidator(
  projection: Pick<Projection, "attestation" | "member">,
  table: DeadlineTable,
  account: string,
  time: number,
): boolean {
  const { validatorFleet } = projection.attestation;
  const policy = projection.attestation.policyOf(validatorFleet);
  if (policy === undefined) return true;
  const device = deviceOfOperator(projection.member(account)?.operator ?? "");
  if (device === undefined) return false;
  return table.deadlineOf(device, { fleetId: Number(validatorFleet), term: Number(policy.term) }) > time;
}

/**
 * Whether this validator takes a step in a handover. It declines a seat unless it is attested. It neither deals to a committee
 * nor activates it if more than f members accepted one without being attested: with f dishonest members they would have the keys.
 * @param next seats of the next committee, and the accounts in those that are taken
 */
export function mayTakeStep(
  step: string,
  own: string,
  next: { readonly n: number; readonly seated: readonly string[] },
  isAttested: IsAttested,
): boolean {
  if (step === "accept") return isAttested(own);
  if (step !== "deal" && step !== "sign-activation") return true;
  return next.seated.filter((account) => !isAttested(account)).length <= quorumOf(next.n).f;
}

/** Checks a gateway that asks to become a candidate. Its certificate shows that it is attested. @throws SwarmkeepError `other-fleet` */
export function expectValidatorFleet(projection: Pick<Projection, "attestation" | "batchOf">, index: number): void {
  const { validatorFleet } = projection.attestation;
  if (projection.attestation.policyOf(validatorFleet) === undefined) return;
  if (projection.batchOf(BigInt(index))?.fleetId === validatorFleet) return;
  throw refused(
    "other-fleet",
    `validators of this mesh have to be attested devices of fleet ${validatorFleet}, which device ${index} is not in`,
    "Ask the registrar of that fleet to provision this machine.",
    { index, fleetId: Number(validatorFleet) },
  );
}
