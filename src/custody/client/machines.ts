/** Reads from the ledger whether custodians' machines are excluded, and verifies their attestation. */
import { ZeroHash } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { blstBls } from "../../base/runtime/blst.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";
import type { CertificateTrust } from "../../ca/core/certificate.js";
import { drlPosition } from "../../ca/core/drl.js";
import { type MeshLedger, attestationLogOf } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { type Offer, validatorOffers } from "../../committee/client/offers.js";
import { groupFacts } from "../../operator/mesh/certification.js";
import { type AttestationRequirement, type ShownAttestation, shortfallOf, verifyShown } from "../core/attested.js";
import { EXCLUSION_TEXT, type Exclusion } from "../core/exclusion.js";
import type { Target } from "../core/mandate.js";

/** Number of machines whose state is read concurrently. */
const AT_ONCE = 16;

export interface ShowingCustodian {
  readonly target: Target;
  /** The voucher or record in its beacon; null if there is none, and undefined if it has not answered. */
  readonly shown: Uint8Array | null | undefined;
}

export interface Machine {
  readonly attestation: ShownAttestation;
  readonly exclusion?: Exclusion | undefined;
  /** Why the custodian may not get shares: its exclusion, or how it misses the requirement. */
  readonly shortfall?: string | undefined;
}

/** Returns what is known of a machine without the ledger. */
export function uncheckedMachine({ shown }: ShowingCustodian): Machine {
  return { attestation: { state: shown === null ? "none" : "unchecked" } };
}

/** Returns the keys and the domain with which the mesh's attestation records are verified. */
export async function recordTrust(ledger: MeshLedger): Promise<CertificateTrust> {
  return { ...(await groupFacts(ledger)), externalAad: ledger.separator("anchor") };
}

/**
 * Returns the state of each custodian's machine in the newest block, so that a hold counts before it is final.
 * @throws LedgerError
 */
export async function readMachines(
  ledger: MeshLedger,
  custodians: readonly ShowingCustodian[],
  requirement?: AttestationRequirement,
): Promise<Machine[]> {
  const [validators, trust, state] = await Promise.all([
    validatorOffers(ledger),
    custodians.some(({ shown }) => shown) ? recordTrust(ledger) : undefined,
    requirement && readMeshState(ledger),
  ]);
  const checks = trust && { trust, bls: blstBls, signatures: nativeSignatures, nowSeconds: seconds(systemClock) };
  return inParallel(custodians, AT_ONCE, async (custodian): Promise<Machine> => {
    const { target, shown } = custodian;
    const attestation =
      shown && checks ? verifyShown(shown, target.pin, checks) : uncheckedMachine(custodian).attestation;
    const vouching = attestation.state === "vouched" ? attestation.device : undefined;
    const validator = validators.find(({ tlsPin }) => equalBytes(tlsPin, target.pin));
    // A registrar's device can vouch for any pin, but only the custodian itself can show that voucher.
    const exclusion = await readExclusion(ledger, target.device ?? vouching, validator);
    if (exclusion !== undefined) return { attestation, exclusion, shortfall: EXCLUSION_TEXT[exclusion] };
    const fleet = vouching === undefined ? undefined : state?.projection.batchOf(BigInt(vouching))?.fleetId;
    const shortfall =
      requirement && shortfallOf(requirement, target, attestation, fleet === undefined ? undefined : Number(fleet));
    return { attestation, shortfall };
  });
}

/** Same as `exclusionOf` of a custodian, by calls of the contracts. */
async function readExclusion(
  ledger: MeshLedger,
  device: number | undefined,
  validator: Offer | undefined,
): Promise<Exclusion | undefined> {
  const devices = [device, validator && deviceOfOperator(validator.operator)].filter((index) => index !== undefined);
  const found = await Promise.all(devices.map((index) => readDeviceExclusion(ledger, index)));
  return found.find((one) => one !== undefined) ?? (validator?.isJailed === true ? "jailed" : undefined);
}

async function readDeviceExclusion(
  { mesh: { attestationLog }, endpoint, contracts: { revocations } }: MeshLedger,
  index: number,
): Promise<Exclusion | undefined> {
  const log =
    attestationLog === undefined ? undefined : AttestationLog__factory.connect(attestationLog, endpoint.provider);
  const [isBarred, isUnattested] = await Promise.all([revocations.isRevoked(index), log?.isHeld(index)]);
  const { position, bit } = drlPosition(index);
  if (isBarred && (((await revocations.revoked(position)) >> BigInt(bit)) & 1n) === 1n) return "revoked";
  return isUnattested === true ? "unattested" : isBarred ? "held" : undefined;
}

/**
 * Checks that a requirement names its fleet's current policy. Holds follow only that one, so a custodian that fails any
 * other would not be replaced.
 * @throws SwarmkeepError `policy-changed`, `no-attestation-log`; LedgerError
 */
export async function expectCurrentPolicy(
  { mesh, endpoint }: MeshLedger,
  { fleet, policy }: AttestationRequirement,
): Promise<void> {
  const { digest } = await AttestationLog__factory.connect(attestationLogOf(mesh), endpoint.provider).policyOf(fleet);
  if (digest === toHex0x(policy)) return;
  const details = { fleet, required: toHex0x(policy), current: digest === ZeroHash ? null : digest };
  if (digest === ZeroHash) {
    throw new SwarmkeepError(`fleet ${fleet} has no appraisal policy, so a machine that fails is not replaced`, {
      kind: "refused",
      code: "policy-changed",
      advice: "Check the fleet's number, or have its registrar run `swarmkeep attest policy set ...`.",
      details,
    });
  }
  throw new SwarmkeepError(`the appraisal policy of fleet ${fleet} is ${digest}, not ${toHex0x(policy)}`, {
    kind: "refused",
    code: "policy-changed",
    advice: `Read it with \`swarmkeep attest policy show --fleet ${fleet}\`. If you accept it, give --only-attested ${fleet}:${digest} to \`swarmkeep keys create ...\` or \`swarmkeep keys rotate NAME\`.`,
    details,
  });
}
