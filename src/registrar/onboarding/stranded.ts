/** Decides which devices need a new token. A working device gets none, since a token lets its finder enrol as it. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { isHandover } from "../../committee/core/succession.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { FleetRecord, type IssuedCertificate } from "../../fleet/fleet-record.js";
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
  const oldest = BigInt(former !== undefined && isHandover(former, now) ? former.generation : generation);
  const keysSince = await inOfficeSince(ledger, oldest);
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

/** Returns when a generation of group keys replaced the previous one, in seconds since 1970; 0 for the first. */
async function inOfficeSince(ledger: MeshLedger, generation: bigint): Promise<number> {
  if (generation === 1n) return 0;
  const { takeovers, successions, certifications } = (await readMeshState(ledger)).projection;
  const first = takeovers.find(
    ({ office, before }) => office.generation === generation && before?.generation !== generation,
  );
  if (first !== undefined) return blockTime(ledger.endpoint, first.blockNumber);
  // A snapshot has only the recent terms of office. Recovered keys have no succession, and begin with their certificate.
  const [since, cross] = [successions.get(generation)?.since, certifications.get(generation)?.[0]];
  return Number(since ?? (cross ? decodeX509Certificate(fromHex0x(cross), "crossCertificate").notBefore : 0));
}
