/**
 * The trial that a registrar runs against the committee before changing a fleet's appraisal policy
 * (docs/protocol/attestation.md, section 12).
 */
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import { type Validators, askPatiently } from "../../ca/client/swarm-signature.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import {
  TRIAL_PAGE_BYTES,
  type TrialRequest,
  type TrialVerdict,
  decodeTrialPage,
  encodeTrialRequest,
} from "../core/policy-trial.js";
import { agreedByMoreThan } from "../../base/statements/quorum.js";

type Committee = Pick<Validators, "members" | "client" | "quorum">;

/** Limit on the pages read from one member. It covers more devices than a member keeps in memory. */
const MAXIMUM_PAGES = 512;
/** Milliseconds for all pages of a member, including waits that it demands. */
const TRIAL_TIMEOUT = 180_000;

export interface Trial {
  /** One verdict for each device whose evidence the committee has, sorted by device index. */
  readonly verdicts: readonly TrialVerdict[];
  /** Number of registered devices. */
  readonly devices: number;
}

async function verdictsOf(
  client: ReturnType<Committee["client"]>,
  request: Omit<TrialRequest, "from">,
): Promise<Trial> {
  const signal = AbortSignal.timeout(TRIAL_TIMEOUT);
  const verdicts = new Map<number, TrialVerdict>();
  let devices = 0;
  for (let from: number | null = 0, pages = 0; from !== null && pages < MAXIMUM_PAGES; pages++) {
    const body = encodeTrialRequest({ ...request, from });
    const options = {
      method: "POST",
      path: ATTESTATION_PATH.trial,
      body,
      maximumAnswerBytes: TRIAL_PAGE_BYTES,
      signal,
    } as const;
    const page = decodeTrialPage((await askPatiently(() => client.request(options), signal)).body);
    for (const verdict of page.verdicts) verdicts.set(verdict.index, verdict);
    ({ next: from, devices } = page);
  }
  return { verdicts: [...verdicts.values()], devices };
}

/**
 * Returns for each device the newest verdict that more than f members report.
 * @throws a member's error if at most f have answered
 */
export async function tryPolicy(committee: Committee, request: Omit<TrialRequest, "from">): Promise<Trial> {
  const { f } = committee.quorum;
  const results = await Promise.allSettled(
    committee.members.map((member) => verdictsOf(committee.client(member), request)),
  );
  const answers = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  if (answers.length <= f) throw results.find((result) => result.status === "rejected")?.reason;
  const reports = answers.flatMap(({ verdicts }) => verdicts);
  const failed = ({ reason }: TrialVerdict): number => Number(reason !== ATTESTATION_REASON.accepted);
  const confirmed = agreedByMoreThan(f, reports, (verdict) => JSON.stringify(verdict));
  // As on the ledger, a negative verdict overrides a positive verdict with the same timestamp.
  const ordered = confirmed.toSorted((a, b) => a.index - b.index || a.issued - b.issued || failed(a) - failed(b));
  const verdicts = [...new Map(ordered.map((verdict) => [verdict.index, verdict])).values()];
  return { verdicts, devices: answers.map(({ devices }) => devices).toSorted((a, b) => b - a)[f] ?? 0 };
}
