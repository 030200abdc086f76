/** Decides which devices need a new token. A working device gets none, since a token lets its finder enrol as it. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { RECOVERY_LAG_SECONDS } from "../../ca/core/renewed-certificate.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { type GenerationTrust, firstLinkedGeneration, isInTransition } from "../../committee/core/succession.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { FleetRecord, type IssuedCertificate } from "../../fleet/fleet-record.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import type { Issuing } from "./issuing.js";
import type { StoredToken } from "./token-store.js";

type LastCertificate = Pick<IssuedCertificate, "notBefore" | "expires">;

export interface Standing extends Pick<StoredToken, "generation" | "issuer"> {
  readonly now: number;
  readonly graceSeconds: number;
  /** Certificates from before this time can no longer be renewed, because of a recovery. */
  readonly keysSince: number;
  /** Each device's newest certificate. */
  readonly certificates: ReadonlyMap<number, LastCertificate>;
}

/** Whether a device can neither renew its certificate nor use its token. */
export function isStranded(standing: Standing, index: number, token: StoredToken | undefined): boolean {
  const { now, graceSeconds, keysSince } = standing;
  const last = standing.certificates.get(index);
  if (last !== undefined && last.notBefore >= keysSince && now < (last.expires ?? now) + graceSeconds) return false;
  if (token?.generation !== standing.generation) return true;
  // A token that the device has used under these keys has expired long before the grace of a year ends.
  return token.expires !== null && (token.expires <= now || token.issuer !== standing.issuer);
}

/** @throws SwarmkeepError `record-unavailable` */
export async function readStanding({
  turn,
  connection: { ledger },
  fleetId,
  groupKeys,
  issuer,
}: Issuing): Promise<Standing> {
  const [now, { generation }] = [seconds(systemClock), groupKeys];
  const { successions } = (await readMeshState(ledger, { contracts: ["groupKeys", "generations"] })).projection;
  const first = firstLinkedGeneration(generation, (later) => successions.has(BigInt(later)));
  const keysSince = first === 1 ? 0 : renewableSince(groupKeys, first, await inOfficeSince(ledger, BigInt(first)), now);
  const certificates = new Map<number, LastCertificate>();
  const record = new FleetRecord({ ledger, wallet: turn.registrar.wallet, fleetId });
  try {
    for await (const { items } of record.lastCertificates())
      for (const { index, notBefore, expires } of items) certificates.set(index, { notBefore, expires });
  } finally {
    record.close();
  }
  const { graceSeconds } = await policyOf(ledger, fleetId);
  return { now, graceSeconds, keysSince, certificates, generation, issuer };
}

/**
 * Returns the start of the earliest certificates that members still renew after a recovery.
 * @param first the generation that the recovery has made
 */
export function renewableSince(
  { generation, former }: GenerationTrust,
  first: number,
  recovered: number,
  now: number,
): number {
  const isAccepted = first === generation || (first === former?.generation && isInTransition(former, now));
  return isAccepted ? recovered : recovered + RECOVERY_LAG_SECONDS;
}

/** Returns when a generation of group keys took office, in seconds since 1970. */
export async function inOfficeSince(ledger: MeshLedger, generation: bigint): Promise<number> {
  const { projection, records } = await readMeshState(ledger, { contracts: ["registry", "groupKeys"] });
  return blockTime(ledger.endpoint, records.generationBlocks.get(generation)).catch((error: unknown) => {
    const cross = projection.certifications.get(generation)?.[0];
    if (!isHistoryMissing(error) || cross === undefined) throw error;
    // The node has dropped that block, with whose time the keys' first certificate begins.
    return decodeX509Certificate(fromHex0x(cross), "crossCertificate").notBefore;
  });
}
