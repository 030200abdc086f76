/**
 * Revocation for ACME clients (docs/protocol/certificates.md, section 4.3; docs/protocol/acme.md, section 4). The
 * committee signs a revocation record for one certificate, or revokes the whole device if the key is compromised. This
 * file has both the coordinator's and the signer's side.
 */
import { decodeCbor } from "../../base/encoding/cbor.js";
import { type PartialAnswer, decodePartialAnswer } from "../../committee/core/api.js";
import { encodeRevokeRequest, encodeSignedRevocation } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { revocationDigest, revocationEntries } from "../../ca/core/revocation.js";
import type { Bls } from "../../base/crypto/bls.js";
import { assembleSignature } from "../../base/crypto/threshold-bls.js";
import { HttpError } from "../../base/net/error-body.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { FROST_KIND } from "../../committee/core/member-messages.js";
import { type FrostTopic, type InOfficeParts, signByCommittee } from "../../committee/node/published.js";
import { drlPosition } from "../../ca/core/drl.js";
import {
  type RevocationFields,
  type RevokedCertificate,
  decodeCertificateRevocationRequest,
  encodeCertificateRevocationRequest,
  encodeRevokedCertificates,
  revocationToSign,
} from "../../ca/core/revoked-certificates.js";
import { reliableError } from "../../ca/node/issuing/collecting.js";
import { shareOf } from "../../ca/node/revocation/revoked-room.js";
import { type RevokedStore, serialName } from "../../ca/node/revocation/revoked-store.js";
import {
  type RevokingOptions,
  coSignRevocation,
  submitRevocation,
  trustOf,
} from "../../ca/node/revocation/revoking.js";
import { tooFew } from "./problems.js";
import type { ServerRevocation, ServerTrust, AcmeRevocationJudge } from "./server-revocation.js";

/** Time for the members to sign, and for the transaction. */
const EXPIRY_SECONDS = 600;
/** Timeout for signing a revocation record. */
const SIGNING_MILLISECONDS = 12_000;
/** Limits on revoked, unexpired certificates. The per-registrar limit keeps one tenant from using up the total. */
export const REVOKED_LIMIT = { ofRegistrar: 2_048, inAll: 16_384 } as const;
const ANSWER_LIMITS = { maximumLength: 1, maximumDepth: 1 } as const;

export interface ServerRevokingOptions extends RevokingOptions, Pick<ServerTrust, "controls"> {
  readonly judgeAcmeRevocation: AcmeRevocationJudge;
  readonly bls: Bls;
  readonly revoked: Pick<RevokedStore, "has" | "current" | "acknowledge">;
}

function judge(options: ServerRevokingOptions, request: Uint8Array): ServerRevocation {
  return options.judgeAcmeRevocation(request, { ...trustOf(options), controls: options.controls });
}

/**
 * Resolves when t members have the record on disk, or the transaction for a compromised key is in a block.
 * @param request the client's signed request, as sent
 * @throws HttpError `already-revoked`, `too-many-revocations`, `too-few-validators`; the errors of
 * `expectServerRevocation` and `submitRevocation`; CryptoError without t parts
 */
export async function revokeServer(
  options: ServerRevokingOptions,
  office: InOfficeParts,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const { revoked, signingStatus, nowSeconds } = options;
  const asked = judge(options, request);
  const { projection, finalised } = signingStatus.inOffice();
  const { position, bit } = drlPosition(asked.index);
  if ((projection.bitmap.at(position, finalised.number).revoked >> BigInt(bit)) & 1n) throw alreadyRevoked();
  const known = revoked.current(nowSeconds()).find(({ serial }) => Buffer.from(serial).equals(asked.serial));
  if (known !== undefined) {
    // Send the record again, since the earlier attempt may have reached too few members.
    await deliver(office, known, signal);
    throw alreadyRevoked();
  }
  if (asked.endsDevice) return revokeDevice(options, office, asked, request, signal);

  const { signing } = office;
  const time = nowSeconds();
  const order = {
    kind: FROST_KIND.revocation,
    number: 0,
    request: encodeCertificateRevocationRequest({ revoked: time, request }),
  };
  const timeout = AbortSignal.timeout(SIGNING_MILLISECONDS);
  const { signature } = await signByCommittee(signing, order, AbortSignal.any([signal, timeout])).catch(
    (error: unknown) => {
      throw timeout.aborted ? tooFew(error) : reliableError(error, signing.committee.quorum.f);
    },
  );
  const record = { ...fieldsOf(options, asked, time), signature };
  await revoked.acknowledge([record]);
  if (await deliver(office, record, signal)) throw alreadyRevoked();
}

/**
 * Sends a revocation record to the members.
 * @returns whether more than f members already stored one for this certificate
 * @throws unless t members store it now
 */
async function deliver(
  { signing, peers }: InOfficeParts,
  record: RevokedCertificate,
  signal: AbortSignal,
): Promise<boolean> {
  const body = encodeRevokedCertificates([record]);
  const post = async (seat: number): Promise<boolean> =>
    decodeCbor(await peers.post(seat, CA_PATH.revokedCertificates, body, signal), "answer", ANSWER_LIMITS) === true;
  const answers = await Promise.allSettled(peers.seats.map(post));
  const wasKnown = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const { t, f } = signing.committee.quorum;
  if (1 + wasKnown.length < t) throw tooFew(answers.find((one) => one.status === "rejected")?.reason);
  return wasKnown.filter(Boolean).length > f;
}

function fieldsOf({ signingStatus }: RevokingOptions, asked: ServerRevocation, revoked: number): RevocationFields {
  const { committee, projection } = signingStatus.inOffice();
  // RFC 5280, section 3.3: an entry stays until one list was issued after the certificate's end.
  const until = asked.expires + Number(projection.genesis?.parameters.headLifetimeSeconds ?? 0n);
  return { generation: committee.generation, serial: asked.serial, index: asked.index, revoked, until };
}

/** Returns the record that this member signs for a client of this or another validator. */
export function revocationTopic(options: ServerRevokingOptions): FrostTopic {
  /** The records that this member has signed but does not store, by serial. A coordinator may withhold them. */
  const unstored = new Map<string, RevocationFields>();
  return (order) => {
    const { revoked, request } = decodeCertificateRevocationRequest(order.request ?? new Uint8Array());
    const now = options.nowSeconds();
    if (Math.abs(revoked - now) > CLOCK_SKEW_SECONDS) {
      throw refused(
        "clock-skew",
        `the revocation has the time ${when(revoked)}, but the current time is ${when(now)}`,
        "Correct the clock of the validator, or ask another one.",
      );
    }
    const asked = judge(options, request);
    const fields = fieldsOf(options, asked, revoked);
    for (const [name, { serial, until }] of unstored)
      if (until <= now || options.revoked.has(serial)) unstored.delete(name);
    if (!options.revoked.has(asked.serial) && !unstored.has(serialName(asked.serial))) {
      expectRoom(options, [...options.revoked.current(now), ...unstored.values()], asked.index, now);
      unstored.set(serialName(asked.serial), fields);
    }
    const message = revocationToSign(options.context.separators.anchor, fields);
    return { message, asker: `revocation of device ${asked.index}` };
  };
}

function expectRoom(
  { signingStatus: { projection } }: ServerRevokingOptions,
  records: readonly RevocationFields[],
  index: number,
  now: number,
): void {
  if (records.length < REVOKED_LIMIT.ofRegistrar) return;
  const shares = new Map<string | undefined, RevocationFields[]>();
  for (const record of records) {
    const name = shareOf(record.index, projection);
    const share = shares.get(name) ?? [];
    // A dishonest coordinator can gather records beyond a registrar's limit. They must not count against the others.
    if (share.length < REVOKED_LIMIT.ofRegistrar) share.push(record);
    shares.set(name, share);
  }
  const [own, all] = [shares.get(shareOf(index, projection)) ?? [], [...shares.values()].flat()];
  if (own.length < REVOKED_LIMIT.ofRegistrar && all.length < REVOKED_LIMIT.inAll) return;
  const [full, whose] =
    all.length < REVOKED_LIMIT.inAll ? [own, "this registrar's fleets have"] : [all, "the mesh has"];
  throw new HttpError(`${whose} ${full.length} revoked certificates that have not expired, which is the limit`, {
    status: 429,
    kind: "refused",
    code: "too-many-revocations",
    advice: "Let a superseded certificate expire. The reason keyCompromise has no limit, and revokes the device.",
    retryAfter: full.reduce((first, { until }) => Math.min(first, until), Infinity) - now,
  });
}

function alreadyRevoked(): HttpError {
  return new HttpError("this certificate is already revoked", {
    status: 400,
    kind: "refused",
    code: "already-revoked",
    advice: "No action is needed.",
  });
}

async function revokeDevice(
  options: ServerRevokingOptions,
  { signing, peers }: InOfficeParts,
  { index, reason }: ServerRevocation,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const { bls, context, nowSeconds } = options;
  const expiry = nowSeconds() + EXPIRY_SECONDS;
  const body = encodeRevokeRequest({ by: "server", request, expiry });
  const ask = async (seat: number): Promise<PartialAnswer> =>
    decodePartialAnswer(await peers.post(seat, CA_PATH.revoke, body, signal));
  const answers = await Promise.allSettled(peers.seats.map(ask));
  const others = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const partials = [coSignRevocation(options, body, new Uint8Array()), ...others].map(({ seat, partial }) => ({
    seat,
    signature: partial,
  }));
  const entries = revocationEntries([index]);
  const digest = revocationDigest(context.separators.revocations, entries, reason, expiry);
  const { signature } = assembleSignature(bls, signing.committee.blsKey, digest, partials);
  await submitRevocation(options, encodeSignedRevocation({ ...entries, reason, expiry, signature }));
}
