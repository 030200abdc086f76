/** Turns offers of custodians into the inputs of a choice: measurements, reasons against each, and initial trust. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { seconds, systemClock } from "../../base/runtime/clock.js";
import type { AttestationRequirement } from "../core/attested.js";
import type { Candidate } from "../core/choice.js";
import type { KeyAccess } from "./custody-keys.js";
import { reasonAgainst } from "./eligibility.js";
import { type Examination, type Examined, examine } from "./examination.js";
import type { OfferedCustodian } from "./new-key.js";

/** Total initial trust weight of each of two groups: candidates with a stake, and attested candidates. */
const GROUP_WEIGHT = 1_000_000;

export interface CandidateSurvey {
  /** In the order of the offers. */
  readonly candidates: readonly Candidate[];
  readonly examination: Examination;
}

/**
 * Examines all candidates, and records their reports in the reputation store.
 * @throws the examination's failure, if there is a requirement
 */
export async function surveyCandidates(
  access: KeyAccess,
  offers: readonly OfferedCustodian[],
  requirement: AttestationRequirement | undefined,
): Promise<CandidateSurvey> {
  const examination = await examine(access, offers, requirement);
  if (requirement !== undefined && examination.failure !== undefined) throw examination.failure;
  // An answer counts as service only here, or the checks of `keys run` would earn trust without a single operation.
  for (const { target, answer } of examination.custodians)
    if (answer) access.custodians.trust?.note(target.pin, { kind: "correct", milliseconds: answer.latency });
  const answers = examination.custodians.flatMap(({ target, answer }) => (answer ? { target, ...answer.beacon } : []));
  const reports = new Map(answers.map(({ target, observations }) => [bytesToHex(target.pin), observations]));
  const candidates = examination.custodians.map(candidateOf);
  // Seeds are the initial trust weights of staked or attested candidates. A list from a file has no stakes, so keep the
  // stored seeds if there are no new ones.
  const seeds = seedsOf(offers, new Set(candidates.flatMap(({ pin, isAttested }) => (isAttested ? pin : []))));
  await access.custodians.trust?.learn(seeds.size === 0 ? { reports } : { reports, seeds });
  return {
    candidates: requirement === undefined ? candidates : oneForEachDevice(candidates, examination.custodians),
    examination,
  };
}

function candidateOf(examined: Examined<OfferedCustodian>): Candidate {
  const { target, answer, silence, attestation } = examined;
  const { endpoint, operator } = target;
  const known = { pin: bytesToHex(target.pin), endpoint, operator, attestation: attestation.state };
  if (answer === undefined) return { ...known, problem: reasonAgainst(examined) ?? silence };
  const { beacon, isCustomer, latency, bandwidth } = answer;
  const { version, load, region, attestation: shown } = beacon;
  const isAttested = (shown !== null && target.isAttestedBy?.(shown, seconds(systemClock))) || undefined;
  const problem = isCustomer ? reasonAgainst(examined) : "it does not accept this client as a customer";
  return {
    ...known,
    version,
    load,
    region: region === "" ? undefined : region,
    latency: Math.round(latency),
    bandwidth,
    isAttested,
    problem,
  };
}

/** Keeps the first usable candidate for which a device vouches, since a key takes only one. */
function oneForEachDevice(candidates: readonly Candidate[], examined: readonly Examined[]): readonly Candidate[] {
  const taken = new Set<number | undefined>();
  return candidates.map((one, i) => {
    const device = examined[i]?.attestation.device;
    if (one.problem !== undefined) return one;
    if (taken.has(device)) return { ...one, problem: `device ${device} vouches for another candidate too` };
    taken.add(device);
    return one;
  });
}

/**
 * Computes initial trust weights. Staked candidates split one `GROUP_WEIGHT` in proportion to their stakes, and
 * attested candidates split another equally.
 */
function seedsOf(offers: readonly OfferedCustodian[], attested: ReadonlySet<string>): ReadonlyMap<string, number> {
  const total = offers.reduce((sum, { stake = 0n }) => sum + stake, 0n);
  const seeds = new Map<string, number>();
  for (const { pin: key, stake = 0n } of offers) {
    const pin = bytesToHex(key);
    const byStake = total === 0n ? 0 : Number((BigInt(GROUP_WEIGHT) * stake) / total);
    const weight = byStake + (attested.has(pin) ? Math.round(GROUP_WEIGHT / attested.size) : 0);
    if (weight > 0) seeds.set(pin, weight);
  }
  return seeds;
}
