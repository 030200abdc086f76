/** Gives `cert verify` and `message verify` the newest revocation proof in reach, and reports its age. */
import { Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { freshnessOfList } from "../../base/statements/mesh-times.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { timeLeftText } from "../../base/statements/time.js";
import type { DrlHead } from "../../ca/core/drl.js";
import type { CommandContext } from "../../terminal/command.js";
import { warn } from "../shared/warning.js";
import { type CommandTrust, type TrustOptions, nowSeconds } from "../shared/trust.js";
import { fetchProofs, newestProof } from "./fetch-proof.js";
import { type GraceOption, graceOf } from "./grace-option.js";

/** The longest waits for proofs. Validators that the user has named get more time, since the command fails without them. */
const MILLISECONDS = { listed: 5_000, named: 30_000 } as const;

export interface OfflineOption {
  readonly offline?: boolean;
}

export function offlineOption(): Option {
  return new Option("--offline", "ask no validator for a revocation proof; later revocations are not seen");
}

export interface Inquiry {
  /** The newest of the validators' proofs and the given one. */
  readonly proof: Uint8Array | undefined;
  /** The number of validators that have sent a valid proof; undefined with `--offline`. */
  readonly answers: number | undefined;
  /** Whether all validators that were asked have answered, or so many that one of them is honest. */
  readonly isConfirmed: boolean;
}

/**
 * @param given the proof that the verifier has already, which the caller verifies
 * @throws the first problem if `--validator` is given and none of those validators has a valid proof
 */
export async function freshProof(
  setting: CommandTrust,
  index: number,
  given: Uint8Array | undefined,
  options: TrustOptions & GraceOption & OfflineOption,
): Promise<Inquiry> {
  if (options.offline === true) return { proof: given, answers: undefined, isConfirmed: false };
  const [endpoints, grace, isNamed] = [[...new Set(setting.endpoints)], graceOf(options), !!options.validator];
  const members = setting.trust.committee?.members.length;
  const needed = Math.min(endpoints.length, members === undefined ? Infinity : quorumOf(members).f + 1);
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), isNamed ? MILLISECONDS.named : MILLISECONDS.listed);
  const asked = { ...setting, endpoints, signal: stop.signal };
  const { proofs, problem } = await fetchProofs(asked, index, COSE_ALG.bls, grace, needed);
  clearTimeout(timer);
  if (isNamed && proofs.length === 0) throw stop.signal.aborted ? silence() : problem;
  const proof = newestProof(given === undefined ? proofs : [given, ...proofs]);
  return { proof, answers: proofs.length, isConfirmed: proofs.length >= Math.max(needed, 1) };
}

function silence(): SwarmkeepError {
  return new SwarmkeepError(`no validator in --validator sent a proof within ${MILLISECONDS.named / 1_000} s`, {
    kind: "network",
    code: "timeout",
    advice: "Check the address in --validator, or replace that option by --offline.",
  });
}

/**
 * Returns the output field `knowledge`. Warns if that is not fresh, unless the user has chosen to stay offline.
 * @param head that of the accepted proof
 */
export function reportKnowledge(context: CommandContext, head: DrlHead, { answers, isConfirmed }: Inquiry) {
  const ageSeconds = Math.max(0, nowSeconds() - head.issued);
  const fresh = isConfirmed && ageSeconds <= freshnessOfList(head);
  if (!fresh && answers !== undefined) {
    const cause = isConfirmed ? "no validator has sent a newer one" : "too few validators have sent a valid proof";
    warn(
      context,
      `the revocation list is ${timeLeftText(ageSeconds)} old, and ${cause}: later revocations are not seen`,
    );
  }
  return { knowledge: { fresh, ageSeconds, validators: answers ?? 0 } };
}
