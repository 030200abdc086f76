/** Checks that ask validators, and need no ledger: a device has none. */
import { Refusal } from "../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG } from "../../base/statements/cose.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { fetchProof } from "../../ca/cli/fetch-proof.js";
import { readDeviceFiles } from "../../ca/client/device/store.js";
import { type MeshTrust, verifyBundle } from "../../ca/core/bundle.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { checkNotRevoked, decodeDrlProof } from "../../ca/core/drl.js";
import { HeadMemory } from "../../ca/core/head-memory.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { PATH, decodeStatus } from "../../committee/core/api.js";
import { loadChecks } from "../../device/open.js";
import { fetchFromAny, nowSeconds } from "../shared/trust.js";
import { type Finding, attempt, expiry, ok, problem, warning } from "./finding.js";

export const SYNCHRONISE = "Synchronise this machine's clock with NTP: timedatectl set-ntp true";
const ROOT_CERTIFICATES = "the chain from the root CA to the group keys";
const CERTIFY = "The mesh's founder has to run `swarmkeep mesh certify --again`; a root that ends needs a new mesh.";

/** Returns the seconds by which this clock is ahead of each validator that answers. Nothing depends on who answers. */
export async function clocksOf(endpoints: readonly string[]): Promise<ReadonlyMap<string, number>> {
  const asked = endpoints.map((endpoint) =>
    fetchFromAny([endpoint], PATH.status, decodeStatus).then(
      ({ time }) => [[endpoint, nowSeconds() - time] as const],
      () => [],
    ),
  );
  return new Map((await Promise.all(asked)).flat());
}

/** Compares with the median, so that one validator with a wrong clock changes nothing. */
export function clockFinding(ahead: readonly number[]): Finding | undefined {
  const median = ahead.toSorted((a, b) => a - b)[ahead.length >> 1];
  if (median === undefined) return undefined;
  if (Math.abs(median) <= CLOCK_SKEW_SECONDS / 2) return ok("clock", "it agrees with those of the validators");
  const text = `this machine's clock is ${Math.abs(median)} s ${median > 0 ? "ahead of" : "behind"} those of the validators`;
  return (Math.abs(median) > CLOCK_SKEW_SECONDS ? problem : warning)("clock", text, SYNCHRONISE);
}

function rootExpiry({ validity }: MeshTrust): Finding {
  return expiry(ROOT_CERTIFICATES, validity.notAfter, nowSeconds(), CERTIFY);
}

/** Checks the bundle that validators serve. */
export async function checkBundle(endpoints: readonly string[], rootFingerprint: Uint8Array): Promise<Finding> {
  const checks = await loadChecks();
  return rootExpiry(
    await fetchFromAny(endpoints, CA_PATH.bundle, (body) =>
      verifyBundle(body, { rootFingerprint, now: nowSeconds() }, checks),
    ),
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
    const { notBefore, expires } = decodeCertificate(certificate);
    const remedy = "Run `swarmkeep device renew`, or `device enroll` if that is refused; `device run` renews in time.";
    findings.push(
      expiry("the device's certificate", expires, nowSeconds(), remedy, expires - (expires - notBefore) / 10),
    );
  }
  let trust: MeshTrust | undefined;
  if (bundle !== undefined) {
    const verified = async (): Promise<Finding> =>
      rootExpiry((trust = verifyBundle(bundle, { rootFingerprint, meshId, now: nowSeconds() }, checks)));
    findings.push(...(await attempt("certificate", verified)));
  }
  const members = trust?.committee?.members.map(({ endpoint }) => endpoint);
  const endpoints = (members ?? provisioning.validators).filter((endpoint) => endpoint !== "");
  const clocks = await clocksOf(endpoints);
  findings.push(reachFinding(endpoints, [...clocks.keys()], members === undefined ? 1 : quorumOf(members.length).t));
  findings.push(...[clockFinding([...clocks.values()]) ?? []].flat());
  if (trust === undefined || clocks.size === 0) return findings;
  const setting = {
    trust,
    checks,
    index,
    memory: new HeadMemory(undefined, () => undefined),
    endpoints: [...clocks.keys()],
  };
  return [
    ...findings,
    await fetchProof(setting, index, COSE_ALG.bls).then((proof) => standingOf(proof, index), noProof),
  ];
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

function standingOf(proof: Uint8Array, index: number): Finding {
  try {
    checkNotRevoked(decodeDrlProof(proof), index);
    return ok("registration", `device ${index} is not revoked`);
  } catch {
    return problem(
      "registration",
      `device ${index} is revoked or held`,
      "Ask its registrar to release a hold. A revocation is final: the device has to be registered anew.",
    );
  }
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
