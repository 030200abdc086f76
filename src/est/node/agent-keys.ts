/**
 * Keeps a forwarded TLS handshake from replacing an agent's key in a tightened fleet (docs/protocol/est.md, "Tightened
 * fleets"). An agent signs its own key changes, but any program with its certificate signs handshakes.
 *
 * The quorum that signed the agent's certificate has an honest member in common with any other quorum. That member has
 * the certificate in its record, and refuses.
 */
import { isSameKey } from "../../base/encoding/same-key.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { DerReader } from "../../base/encoding/der.js";
import { readCertifiedKey } from "../../base/encoding/public-key-info.js";
import { CA_PATH } from "../../ca/core/paths.js";
import type { DeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { type Inheritance, recordPending } from "../../ca/node/issuing/inheritance.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import { tooFewToSign } from "../../ca/node/issuing/too-few.js";
import { entryOfFacts } from "../../ca/node/record/certificate-log.js";
import { type Entry, certificateOf } from "../../ca/record/entries.js";
import { overlapOf } from "../../ca/record/gaps.js";
import { MAXIMUM_PAGE_BYTES, decodeRecordPage, encodeHandoverRequest } from "../../ca/record/pages.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import type { InOfficeParts } from "../../committee/node/published.js";
import type { EstProof } from "../core/est-request.js";
import type { JudgedRequest } from "./single-use.js";
import type { TightenedFleets } from "./tightened-fleets.js";

export interface AgentKeyOptions extends Pick<IssuingOptions, "issued" | "signingStatus"> {
  readonly tightened: TightenedFleets;
  readonly coverage: Pick<Inheritance, "recordReaches" | "recordGaps">;
  readonly office: () => InOfficeParts;
}

/** @throws SwarmkeepError `wrong-key`, `counters-pending`; HttpError `too-few-validators` */
export async function expectNoAgentKey(
  options: AgentKeyOptions,
  { context, serial, handshake, renewed, isKeyAgreed, csr }: JudgedRequest,
  { factory }: EstProof,
): Promise<void> {
  if (handshake === undefined || isKeyAgreed || !options.tightened.has(context.device.fleetId)) return;
  const signer = renewed?.key ?? (factory && readCertifiedKey(new DerReader(factory.key, "factory.key")));
  if (signer !== undefined && isSameKey(signer, csr.key)) return;
  if (renewed === undefined) expectNoAgent(options, serial.index);
  else await expectOfEstClient(options, renewed);
}

/** A factory key stays valid beside the agent's keys, so any certificate of an agent counts. */
function expectNoAgent({ issued, coverage }: AgentKeyOptions, index: number): void {
  if (issued.certificates.ofDevice(index).some((entry) => certificateOf(entry).way === "own")) throw agentKey(index);
  if (index >= coverage.recordReaches) throw recordPending(index);
}

/**
 * Only the entry of the very certificate in the handshake shows an EST client. A member that has seen an agent's
 * PKCS#10 request can get other certificates for that key by EST.
 */
async function expectOfEstClient(options: AgentKeyOptions, shown: DeviceCertificate): Promise<void> {
  const { issued, coverage } = options;
  const { index, notBefore } = shown;
  const [entries, asEst] = [issued.certificates.ofDevice(index), entryOfFacts(index, { ...shown, way: "est" })];
  if (showsAgent(entries, asEst)) throw agentKey(index);

  const signed = [notBefore - CLOCK_SKEW_SECONDS, notBefore + CLOCK_SKEW_SECONDS] as const;
  const isInGap = overlapOf(coverage.recordGaps, [signed]).length > 0;
  // This precedes the next check, since an EST request can repeat an inherited claim before its entry is copied.
  if (isInGap && index >= coverage.recordReaches) throw recordPending(index);
  if (!entries.includes(asEst)) await expectConfirmed(options, index, asEst);
}

function showsAgent(entries: readonly Entry[], shown: Entry): boolean {
  const { key } = certificateOf(shown);
  return entries.map(certificateOf).some((one) => one.way === "own" && one.key === key);
}

/**
 * Resolves once the records of more than f other members show an EST client, as those of a certificate's honest signers
 * do. A missing entry proves nothing: it may be lost.
 */
async function expectConfirmed({ signingStatus, office }: AgentKeyOptions, index: number, asEst: Entry): Promise<void> {
  const { committee, peers } = office().signing;
  const [range, ceremony] = [{ from: index, to: index + 1 }, Number(signingStatus.projection.office?.ceremony ?? 0)];
  const body = encodeHandoverRequest({ ...range, ceremony, table: "certificates", since: 0 });
  let denials = 0;
  let refusal = refused(
    "wrong-key",
    `device ${index} is in a tightened fleet, and the record does not show that its certificate is an EST client's`,
    "Renew the certificate with its present key first, or add the attribute `renewal` (docs/protocol/est.md, section 2).",
  );
  await gather({
    members: peers.seats,
    needed: committee.quorum.f + 1,
    spare: peers.seats.length,
    async ask(seat) {
      const page = await peers.post(seat, CA_PATH.records, body, undefined, { maximumAnswerBytes: MAXIMUM_PAGE_BYTES });
      const { entries } = decodeRecordPage(page, "certificates", range);
      if (showsAgent(entries, asEst)) refusal = agentKey(index);
      else if (entries.includes(asEst)) return;
      denials++;
      throw refusal;
    },
  }).catch((error: unknown) => {
    if (!(error instanceof GatherError)) throw error;
    throw peers.seats.length - denials < error.needed ? refusal : tooFewToSign(error);
  });
}

function agentKey(index: number): SwarmkeepError {
  return refused(
    "wrong-key",
    `device ${index} runs the agent in a tightened fleet, so a TLS handshake does not authorise another key`,
    "Let the agent change the key, use a one-time code, or add the attribute `renewal` (docs/protocol/est.md, section 2).",
  );
}
