/** Lists candidate custodians for a new key, from a file or from the offers on the ledger. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { ATTESTATION_REASON, authenticRecord } from "../../ca/core/attestation-record.js";
import type { CertificateTrust } from "../../ca/core/certificate.js";
import { decodeShownRecord } from "../../ca/core/custodian-voucher.js";
import { blstBls } from "../../base/runtime/blst.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { decodeText } from "../../base/statements/text.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type Offer, readOffers } from "../../committee/client/offers.js";
import { recordTrust } from "./machines.js";
import { type OfferedCustodian, parseTarget } from "./new-key.js";

/** Limit on the number of candidate custodians, since querying more would take minutes. */
const MAXIMUM_CANDIDATES = 256;

/**
 * Reads lines with a custodian as `pin@host:port`, and optionally the name of its operator. Lines that begin with `#`
 * are comments.
 * @throws SwarmkeepError `bad-candidate` with the line
 */
export function parseCandidates(content: Uint8Array, file: string): readonly OfferedCustodian[] {
  const found = new Map<string, OfferedCustodian>();
  for (const [i, line] of decodeText(content)
    .split(/\r\n|\r|\n/)
    .entries()) {
    // Tolerate the quotation marks and separators of a file that a spreadsheet has exported.
    const [custodian = "", ...operator] = line
      .replaceAll('"', "")
      .split(/[\s,;]+/)
      .filter((word) => word !== "");
    if (custodian === "" || custodian.startsWith("#")) continue;
    try {
      const target = parseTarget(custodian);
      const name = operator.join(" ");
      found.set(bytesToHex(target.pin), { ...target, ...(name === "" ? {} : { operator: name }) });
    } catch (cause) {
      if (!(cause instanceof SwarmkeepError)) throw cause;
      throw new SwarmkeepError(`${file}, line ${i + 1}: ${cause.message}`, {
        kind: "usage",
        code: "bad-candidate",
        advice: "Write a custodian on each line as pin@host:port, and after a space its operator if you know it.",
        details: { file, line: i + 1 },
        cause,
      });
    }
  }
  return [...found.values()];
}

/**
 * Reads the custodians that are on offer in a mesh. If there are more than 256, each client gets a different subset.
 * @param client the client's TLS pin
 * @param policies digests of the appraisal policies under which a machine counts as attested
 */
export async function offeredCandidates(
  mesh: MeshFile,
  client: Uint8Array,
  policies: readonly Uint8Array[],
): Promise<readonly OfferedCustodian[]> {
  return withLedger(mesh, async (ledger) => {
    const trust = policies.length === 0 ? undefined : await recordTrust(ledger);
    const accepted = new Set(policies.map(bytesToHex));
    const drawn = (await readOffers(ledger))
      .map((offer) => ({ offer, place: bytesToHex(sha256(concatBytes(client, offer.tlsPin))) }))
      .toSorted((a, b) => (a.place < b.place ? -1 : 1))
      .slice(0, MAXIMUM_CANDIDATES);
    const isRevoked = await Promise.all(
      drawn.map(
        async ({ offer: { device } }) => device !== undefined && ledger.contracts.revocations.isRevoked(device),
      ),
    );
    return drawn.filter((_, i) => !isRevoked[i]).map(({ offer }) => offered(offer, trust, accepted));
  });
}

function offered(
  { tlsPin, endpoint, operator, stake, device }: Offer,
  trust: CertificateTrust | undefined,
  accepted: ReadonlySet<string>,
): OfferedCustodian {
  return {
    pin: tlsPin,
    endpoint,
    operator,
    ...(stake === undefined ? {} : { stake }),
    // Record the gateway's device index, so that revoking the device gets this custodian replaced. A registrar could
    // offer somebody else's machine under its own device and then revoke that. The damage is limited to the shares that
    // one operator may hold.
    ...(device !== undefined && { device: Number(device) }),
    ...(trust !== undefined &&
      device !== undefined && {
        isAttestedBy: (record, nowSeconds) => isAccepted(record, { trust, device, accepted, nowSeconds }),
      }),
  };
}

export interface AcceptedRecords {
  readonly trust: CertificateTrust;
  /** Index of the machine on the ledger. */
  readonly device: bigint;
  /** Digests of appraisal policies in hexadecimal. */
  readonly accepted: ReadonlySet<string>;
  readonly nowSeconds: number;
}

/**
 * Whether an attestation record, alone or in a voucher, is valid, is about this device, and has a positive verdict under
 * an accepted appraisal policy.
 */
export function isAccepted(shown: Uint8Array, { trust, device, accepted, nowSeconds }: AcceptedRecords): boolean {
  try {
    const { record } = decodeShownRecord(shown);
    const { index, reason, policy } = authenticRecord(record, trust, nowSeconds, blstBls);
    return BigInt(index) === device && reason === ATTESTATION_REASON.accepted && accepted.has(bytesToHex(policy));
  } catch {
    return false;
  }
}
