/** Decides which devices need a new token. A working device gets none, since a token lets its finder enrol as it. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { isInTransition } from "../../committee/core/succession.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { FleetRecord, type IssuedCertificate } from "../../fleet/fleet-record.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import type { Issuing } from "./issuing.js";
import type { StoredToken } from "./token-store.js";

type LastCertificate = Pick<IssuedCertificate, "notBefore" | "expires">;

export interface Standing extends Pick<StoredToken, "generation" | "issuer"> {
  readonly now: number;
  readonly graceSeconds: number;
  /** Certificates from before this time have group keys that validators no longer accept. */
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
  const [now, { generation, former }] = [seconds(systemClock), groupKeys];
  const oldest = BigInt(former !== undefined && isInTransition(former, now) ? former.generation : generation);
  const keysSince = oldest === 1n ? 0 : await inOfficeSince(ledger, oldest);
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
