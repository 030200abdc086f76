/** The schedule of a TLS client that fetches the revocation list with its regular checks (docs/protocol/agent.md). */
import { parsePem } from "../../base/encoding/pem.js";
import { clientLagSeconds, isListOverdue, isLocalList } from "../../base/statements/mesh-times.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { profilePartsOf } from "../../ca/core/x509/profile-parts.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { Agent } from "../agent-interface.js";
import { derOfPem } from "../certificates/x509-files.js";
import { CLOCK_SECONDS } from "../schedule.js";
import { LONGEST_RETRY_SECONDS, NEWS_LEAD_SECONDS, pauseSeconds, quietSeconds } from "./check-pauses.js";
import type { PartialTlsMaterial } from "./tls-material.js";

/** The part by which a regular pause is shortened at most. Each such part costs validators as many more checks. */
const JITTER = 0.05;

/** Returns the longest pause between two checks of a device with these files, or 0 if it has to wait for changes. */
export function lagOf({ chain, crl }: Pick<PartialTlsMaterial, "chain" | "crl">): number {
  const own = decodeDeviceCertificate(judgedCertificate(derOfPem(Buffer.from(chain)) as Uint8Array));
  // With any further usage, the device may accept connections.
  if (profilePartsOf(own).extendedKeyUsages.join() !== "clientAuth") return 0;
  const [list] = parsePem(crl);
  const dates = list && splitList(list.der);
  return dates === undefined || isLocalList(dates) ? 0 : clientLagSeconds(dates);
}

/** Returns whether even the newest list of the swarm is overdue. That of a former P-256 issuer may stay so for good. */
export function hasOverdueList({ crl, crlEnds }: Pick<PartialTlsMaterial, "crl" | "crlEnds">, now: number): boolean {
  // The root's lists come last, and have no entry in `crlEnds`.
  return parsePem(crl)
    .slice(0, crlEnds.length)
    .every(({ der }) => isListOverdue(splitList(der), now));
}

export interface ClientCheck {
  /** The result of `lagOf`. */
  readonly lag: number;
  readonly crlEnds: readonly number[];
  /** The number of consecutive checks that have failed, or have left an overdue list. */
  readonly failures: number;
  /** Whether this is the first success since the start or a failure, which a whole fleet can have at the same time. */
  readonly isFirst: boolean;
}

/** Returns the seconds until the next check. @param random in [0, 1) */
export function clientPause(
  agent: Pick<Agent, "trust" | "now">,
  { lag, crlEnds, failures, isFirst }: ClientCheck,
  random: number,
): number {
  if (failures > 0) return quietSeconds(lag, failures) * (0.75 + random / 2);
  // At this pace, the checks also reach the f + 1 members that have to confirm the clock, which saves their connections.
  const members = agent.trust?.committee?.members.length;
  const turn = CLOCK_SECONDS.answered / (members === undefined ? 1 : quorumOf(members).f + 1) - NEWS_LEAD_SECONDS;
  const regular = Math.min(lag, turn);
  const longest = Math.max(LONGEST_RETRY_SECONDS, pauseSeconds(regular, crlEnds, agent.now()));
  return longest * (1 - (isFirst ? 1 : JITTER) * random);
}
