/** Checks that query validators instead of the ledger, since devices have no ledger access. */
import { join } from "node:path";

import { answerFrom } from "../../base/net/unverified.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { ifValid } from "../../ca/client/roots/ledger-roots.js";
import { companyChainKind } from "../../ca/core/company/company-chain.js";
import { asDeadlines, firstRootDeadlines } from "../../ca/core/roots/document-deadlines.js";
import { chainTrustOf } from "../../ca/core/roots/document-kinds.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG } from "../../base/statements/cose.js";
import { deadlineOf } from "../../base/statements/deadlines.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { fetchProof } from "../certificates/fetch-proof.js";
import { readDeviceFiles } from "../../device/store.js";
import { type MeshTrust, rootsIn, verifyBundle } from "../../ca/core/bundle.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { checkNotRevoked, decodeDrlProof } from "../../ca/core/drl.js";
import { HeadMemory } from "../../ca/core/head-memory.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import {
  MAXIMUM_REPORT_BYTES,
  REPORT_PATH,
  type StatusReport,
  decodeStatusReport,
  describeCondition,
  isWell,
} from "../../committee/core/condition.js";
import {
  type MemberVersion,
  OLDEST_PEER,
  membersOutdated,
  predates,
  reportedVersion,
} from "../../committee/core/member-version.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { choicesIn, placeOfKey } from "../../device/machine/key-place.js";
import { findInTpm } from "../../device/machine/tpm-keystore.js";
import { listingReason } from "../device/listing-reason.js";
import { loadChecks } from "../../device/open.js";
import { fetchFromAny, nowSeconds } from "../shared/trust.js";
import { type Finding, attempt, expiry, failure, ok, problem, warning, timeLeft } from "./finding.js";
import { firstFailure } from "../../ca/core/time-left.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { storedCrl } from "../../device/revocation/stored-crl.js";

export const SYNCHRONISE = "Synchronise this machine's clock with NTP: timedatectl set-ntp true";

/** `ahead` has the seconds by which this clock is ahead of the validator's. */
type Reports = ReadonlyMap<string, StatusReport & { readonly ahead: number }>;

/**
 * Returns each responding validator's version, and its status report if that is readable. The servers are not
 * authenticated; this is only for diagnosis.
 */
export async function reportsOf(
  endpoints: readonly string[],
): Promise<{ readonly reports: Reports; readonly versions: readonly MemberVersion[] }> {
  const request = { path: REPORT_PATH, maximumAnswerBytes: MAXIMUM_REPORT_BYTES, isPatient: true };
  const asked = endpoints.map((endpoint) =>
    answerFrom(endpoint, request).then(
      ({ body, headers }) => {
        const report = ifValid(() => decodeStatusReport(body));
        const timed = report && { ...report, ahead: nowSeconds() - report.time };
        return [{ endpoint, version: reportedVersion(headers), report: timed }];
      },
      () => [],
    ),
  );
  const answers = (await Promise.all(asked)).flat();
  const reports = new Map(answers.flatMap(({ endpoint, report }) => (report ? [[endpoint, report] as const] : [])));
  return { reports, versions: answers };
}

/** Names the validators that are too old, in the words of `mesh status`. */
export function tooOldFindings(members: readonly MemberVersion[]): Finding[] {
  const error = membersOutdated(OLDEST_PEER, members);
  return error === undefined ? [] : [{ ...failure("upgrade", error), level: "warning" }];
}

/** Names the validators that answer, but do not sign. */
function signingFindings(reports: Reports, needed: number): Finding[] {
  const faults = [...reports].flatMap(([endpoint, { condition }]) =>
    isWell(condition) ? [] : `${endpoint} ${describeCondition(condition)}`,
  );
  const remedy = "If this persists, ask the mesh's operators to run `swarmkeep doctor`.";
  const finding = reports.size - faults.length < needed ? problem : warning;
  return faults.length === 0 ? [] : [finding("signing", faults.join("; "), remedy)];
}

/** Compares with the median, so that one validator with a wrong clock changes nothing. */
export function clockFinding(ahead: readonly number[]): Finding | undefined {
  const median = ahead.toSorted((a, b) => a - b)[ahead.length >> 1];
  if (median === undefined) return undefined;
  if (Math.abs(median) <= CLOCK_SKEW_SECONDS / 2)
    return ok("clock", "this machine's clock agrees with the validators' clocks");
  const text = `this machine's clock is ${Math.abs(median)} s ${median > 0 ? "ahead of" : "behind"} those of the validators`;
  return (Math.abs(median) > CLOCK_SKEW_SECONDS ? problem : warning)("clock", text, SYNCHRONISE);
}

function rootExpiry({ validity }: MeshTrust): Finding {
  return expiry(deadlineOf("root", validity.notAfter), nowSeconds());
}

/** Checks the bundle that validators serve. */
export async function checkBundle(endpoints: readonly string[], rootFingerprint: Uint8Array): Promise<Finding> {
  const checks = await loadChecks();
  return rootExpiry(
    await fetchFromAny(endpoints, WHOLE_BUNDLE, (body) =>
      verifyBundle(body, { rootFingerprint, now: nowSeconds() }, checks),
    ),
  );
}

/** Checks the company chain that the device has stored, which may be older than the validators'. */
export async function companyExpiry(path: string, meshId: Uint8Array, bundle: Uint8Array): Promise<Finding[]> {
  const kind = companyChainKind(chainTrustOf(meshId, rootsIn(bundle)), nativeSignatures);
  const stored = await readIfPresent(join(path, kind.file));
  const [company, now] = [stored && ifValid(() => kind.verify(stored)), nowSeconds()];
  const remedy = "Run `swarmkeep device renew`. If the end stays, the mesh's founder has to renew the chain.";
  return asDeadlines(firstRootDeadlines({ firstRootCrl: undefined, company }, undefined, now)).map((one) =>
    expiry(one, now, remedy),
  );
}

export async function checkDevice(path: string): Promise<Finding[]> {
  const { provisioning, bundle, certificate } = await readDeviceFiles(path);
  const { rootFingerprint, meshId, index } = provisioning;
  const checks = await loadChecks();
  const findings: Finding[] = [];
  if (certificate === undefined) {
    findings.push(warning("certificate", "the device has no certificate", "Run `swarmkeep device enroll`."));
  } else {
    const { notBefore, expires, key } = decodeCertificate(certificate);
    const remedy = "Run `swarmkeep device renew`, or `device enroll` if that is refused; `device run` renews in time.";
    findings.push(
      expiry(
        deadlineOf("device-certificate", expires, { warnsFrom: expires - (expires - notBefore) / 10 }),
        nowSeconds(),
        remedy,
      ),
      ...(await attempt("device-keys", () => tpmFindings(path, key))),
    );
  }
  let trust: MeshTrust | undefined;
  if (bundle !== undefined) {
    const verified = async (): Promise<Finding> =>
      rootExpiry((trust = verifyBundle(bundle, { rootFingerprint, meshId, now: nowSeconds() }, checks)));
    findings.push(...(await attempt("certificate", verified)));
    if (trust !== undefined) findings.push(...(await companyExpiry(path, meshId, bundle)));
  }
  const members = trust?.committee?.members.map(({ endpoint }) => endpoint);
  const endpoints = (members ?? provisioning.validators).filter((endpoint) => endpoint !== "");
  const { reports, versions } = await reportsOf(endpoints);
  const needed = members === undefined ? 1 : quorumOf(members.length).t;
  const answering = versions.flatMap(({ endpoint, version }) =>
    reports.has(endpoint) || predates(version, OLDEST_PEER) ? endpoint : [],
  );
  findings.push(reachFinding(endpoints, answering, needed), ...signingFindings(reports, needed));
  findings.push(...tooOldFindings(versions));
  findings.push(...[clockFinding([...reports.values()].map(({ ahead }) => ahead)) ?? []].flat());
  const isSigning = [...reports.values()].filter(({ condition }) => isWell(condition)).length >= needed;
  if (certificate !== undefined)
    findings.push(...(await attempt("time-left", () => ownTimeLeft(path, certificate, isSigning))));
  if (trust === undefined || reports.size === 0) return findings;
  const setting = {
    rootFingerprint,
    trust,
    checks,
    index,
    memory: new HeadMemory(undefined, () => undefined),
    endpoints: [...reports.keys()],
  };
  return [
    ...findings,
    await fetchProof(setting, index, COSE_ALG.bls).then((proof) => standingOf(proof, path, setting), noProof),
  ];
}

/** Reports the end of the stored CRL or the certificate. An expired CRL is ignored: the device may no longer keep one. */
async function ownTimeLeft(path: string, certificate: Uint8Array, isSigning: boolean): Promise<Finding[]> {
  const [list, now] = [await storedCrl({ folder: { file: (name) => join(path, name) } }), nowSeconds()];
  const head = list && ifValid(() => splitList(list));
  const deadlines = [deadlineOf("device-certificate", decodeCertificate(certificate).expires)];
  const first = firstFailure({ head, isOwnList: true, fleets: [], deadlines, isSigning, now });
  return first === undefined || first.ends <= now ? [] : [timeLeft(first, isSigning, now)];
}

function reachFinding(endpoints: readonly string[], answering: readonly string[], needed: number): Finding {
  const away = endpoints.filter((endpoint) => !answering.includes(endpoint));
  const count = `${answering.length} of ${endpoints.length} validators answer, and ${needed} are needed`;
  if (away.length === 0 && answering.length >= needed) return ok("reachability", count);
  const remedy =
    "Check this machine's network, DNS and proxy. If the committee has changed, `swarmkeep device renew` finds the new one.";
  return (answering.length < needed ? problem : warning)(
    "reachability",
    `${count}; no answer from ${away.join(", ")}`,
    remedy,
  );
}

async function standingOf(
  proof: Uint8Array,
  path: string,
  { index, endpoints }: { readonly index: number; readonly endpoints: readonly string[] },
): Promise<Finding> {
  try {
    checkNotRevoked(decodeDrlProof(proof), index);
    return ok("registration", `device ${index} is not revoked`);
  } catch {
    const { reason, remedy } = await listingReason(path, index, endpoints);
    return problem("registration", `device ${index} ${reason}`, remedy);
  }
}

/** Asks the TPM for the certified key, since the agent notices a cleared TPM only at its next renewal. */
async function tpmFindings(path: string, key: DeviceKey): Promise<Finding[]> {
  const { place, name } = await placeOfKey(path, key);
  if (place !== "tpm") return [];
  await findInTpm(choicesIn(path), key);
  return [ok("device-keys", `the TPM has the device's key, at ${name}`)];
}

function noProof(error: unknown): Finding {
  const remedy =
    error instanceof Refusal && error.code === "head-stale"
      ? "The committee signs no heads, or this clock is ahead. The mesh's operators have to check their chain and their validators."
      : "If the mesh has new keys, run `swarmkeep device renew`; otherwise ask its operators for `swarmkeep mesh status`.";
  return problem(
    "signing",
    `no valid revocation proof is available: ${error instanceof Error ? error.message : ""}`,
    remedy,
  );
}
