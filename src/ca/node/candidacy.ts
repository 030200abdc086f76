/**
 * Admits gateways as candidates (docs/protocol/certificates.md, section 4.2): signs for a device that presents its
 * certificate, without an operator's approval. The ledger enforces the grant's number of candidates; the same checks
 * here save the gas of a refused transaction.
 */
import { ZeroAddress, getAddress } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { verifyCandidacy } from "../core/candidacy.js";
import type { Projection } from "../../ledger/projection.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { deviceOfOperator, deviceOperator } from "../../base/statements/device-operator.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { deviceRevoked, refused } from "../../base/statements/errors.js";
import { committeeTrust, notInOffice } from "../../committee/node/published.js";
import { type IssuingOptions, isRevoked } from "./issuing/issuing.js";
import { expectExpiry, expectSameChannel } from "./revocation/revoking.js";

export type CandidacyOptions = Pick<IssuingOptions, "context" | "signingStatus" | "prover" | "checks" | "nowSeconds">;

/**
 * Returns this member's part of the signature that admits the gateway's account. @throws SwarmkeepError of kind
 * `refused`, Refusal; LedgerError if the device's state cannot be proven
 */
export async function coSignCandidacy(
  options: CandidacyOptions,
  body: Uint8Array,
  binding: Uint8Array,
): Promise<PartialAnswer> {
  const { context, signingStatus, prover, checks, nowSeconds } = options;
  const { signer, committee, projection, finalised, expectIssued } = signingStatus.governing();
  const now = nowSeconds();
  const trust = committeeTrust(context, { committee, projection, expectIssued }, now);
  const { account, expiry, channelBinding, device } = verifyCandidacy(body, trust, now, checks);
  expectSameChannel(channelBinding, binding);
  expectExpiry("admission", expiry, now);
  expectValidatorFleet(projection, device.index);
  expectAllowed(projection, device.index, getAddress(toHex0x(account)), finalised.timestamp);
  await prover.prove(device.index, finalised);
  if (signingStatus.inOffice().signer !== signer) throw notInOffice();
  // Check the latest finalised state too, since the state proof may be a few blocks old.
  if (isRevoked(projection, device.index, signingStatus.expectLedger().number)) throw deviceRevoked(device.index);
  const { index } = device;
  return signer.partial(statementDigest(context.separators.registry, "DeviceAdmission", { account, index, expiry }));
}

/** Repeats the contract's checks, so that no gas is spent on a transaction that would revert. */
function expectAllowed(projection: Projection, index: number, account: string, time: number): void {
  const grantId = grantOf(projection, index);
  const grant = grantId === undefined ? undefined : projection.grants.get(grantId);
  if (grant === undefined) {
    throw refused(
      "unknown-device",
      `device ${index} is not in any batch on the ledger`,
      "Check the provisioning file.",
    );
  }
  if (time > grant.expiry) {
    throw refused(
      "grant-expired",
      `grant ${grantId} of device ${index} has expired`,
      "Ask its fleet's registrar to request a new grant.",
    );
  }
  const members = projection.members();
  const devices = members.map(({ operator }) => deviceOfOperator(operator)).filter((one) => one !== undefined);
  const taken = devices.filter((one) => grantOf(projection, one) === grantId).length;
  const own = members.find(({ operator, state }) => operator === deviceOperator(index) && state !== "exited");
  if (own !== undefined) {
    throw refused(
      "already-a-candidate",
      `device ${index} is already a candidate, with the account ${own.account}`,
      "Run the validator that has this account.",
    );
  }
  // A cancelled grant still has its limits in the projection, so treat it as permitting none.
  const permitted = grant.registrar === ZeroAddress ? 0 : Number(grant.candidates);
  if (taken >= permitted) {
    throw refused(
      "no-candidate-left",
      `grant ${grantId} permits ${permitted} candidates among its devices, and ${taken} have been admitted`,
      "Ask the operators for a grant with more candidates: `swarmkeep mesh grant --gateway-candidates`.",
    );
  }
  if (projection.member(account) !== undefined) {
    throw refused(
      "account-known",
      `the account ${account} is or was a candidate`,
      "Create another account: `swarmkeep validator init` in an empty folder.",
    );
  }
}

function grantOf(projection: Projection, index: number): bigint | undefined {
  const batch = projection.batchOf(BigInt(index));
  return batch && projection.fleets.get(batch.fleetId)?.grantId;
}

/**
 * If the mesh requires attested validators, checks that a gateway belongs to the fleet designated for them. That fleet
 * gets certificates only after attestation, so no further evidence is needed.
 * @throws SwarmkeepError `other-fleet`, `requirement-untrusted`
 */
export function expectValidatorFleet(projection: Pick<Projection, "attestation" | "batchOf">, index: number): void {
  const { validatorFleet } = projection.attestation;
  projection.attestation.expectTrusted("validators");
  if (projection.attestation.policyOf(validatorFleet) === undefined) return;
  if (projection.batchOf(BigInt(index))?.fleetId === validatorFleet) return;
  throw refused(
    "other-fleet",
    `validators of this mesh have to be attested devices of fleet ${validatorFleet}, which device ${index} is not in`,
    "Ask the registrar of that fleet to provision this machine.",
    { index, fleetId: Number(validatorFleet) },
  );
}
