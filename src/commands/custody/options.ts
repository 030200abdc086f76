/** Options of several `keys` commands: how a key is shared, and what it may do. */
import { type Command, Option } from "commander";

import { parseHours } from "../../custody/core/hours.js";
import { REFRESH, SILENCE, type Target } from "../../custody/core/mandate.js";
import { DELETION_DELAY, MAXIMUM_USERS, type Operation } from "../../custody/core/policy.js";
import { parseUser } from "../../custody/core/users.js";
import { parseCandidates } from "../../custody/client/candidates.js";
import { type KeySettings, parseTarget } from "../../custody/client/new-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type CommandContext, parseHex, readInput } from "../../terminal/command.js";
import { choose } from "../shared/options.js";
import { type AttestedOptions, ONLY_ATTESTED, parseRequirement } from "./attested-options.js";
import { OPERATIONS } from "./describe.js";

const MAXIMUM_CANDIDATES_BYTES = 1 << 20;

export interface PolicyOptions {
  readonly user?: readonly string[];
  readonly allow?: readonly string[];
  readonly daily?: string;
  readonly deletionDelay?: string;
  readonly hours?: readonly string[];
  readonly approvals?: string;
  readonly deletionApprovals?: string;
  readonly changeApprovals?: string;
  readonly approver?: readonly string[];
}

type PolicySettings = Pick<
  KeySettings,
  | "users"
  | "operations"
  | "dailyLimit"
  | "deletionDelay"
  | "hours"
  | "approvals"
  | "deletionApprovals"
  | "changeApprovals"
  | "approvers"
>;

type MandateSettings = Pick<KeySettings, "standby" | "silence" | "refresh">;

export interface MandateOptions {
  readonly standby?: readonly string[];
  readonly silence?: string;
  readonly refresh?: string;
}

/** Adds options of a policy and a mandate that a rotation can change as well. */
export function withRules(command: Command): Command {
  return command
    .option("--hours <hours...>", 'when the key may be used, in UTC: "mon-fri 08:00-18:00"; `any` for always')
    .option("--approvals <number>", "other users that have to approve each operation (`keys approve`)")
    .option(
      "--approver <user...>",
      "all others that decide on changes and deletions; a new key gets recovery files if too few",
    )
    .option("--deletion-approvals <number>", "approvers that a deletion takes besides the customer (default: 1)")
    .option("--change-approvals <number>", "approvers that a change takes besides the first (default: 1)")
    .option("--standby <pin@host:port...>", "custodians that take the place of dishonest, revoked or silent ones")
    .option("--silence <time>", "time without an answer after which a custodian is replaced, from 1h (default: 1d)")
    .option("--refresh <time>", "how often custodians replace all shares by themselves; 0 for never");
}

/** Parses the options for automatic refresh and repair. */
export function parseMandate({ standby, silence, refresh }: MandateOptions): MandateSettings {
  return {
    ...(standby && { standby }),
    ...(silence !== undefined && { silence: parseDuration(silence, "--silence", SILENCE) }),
    ...(refresh !== undefined && { refresh: refresh === "0" ? 0 : parseDuration(refresh, "--refresh", REFRESH) }),
  };
}

export interface CandidateOptions extends AttestedOptions {
  readonly onlyAttested?: string | undefined;
}

export function candidatesOption(description: string): Option {
  return new Option("--candidates <file>", description).env("SWARMKEEP_CANDIDATES");
}

/** @throws SwarmkeepError `bad-candidate`, `bad-hex` */
export async function parseCandidateOptions({
  candidates,
  attested,
}: CandidateOptions): Promise<Pick<KeySettings, "candidates" | "policies">> {
  return {
    // An empty environment variable counts as not set.
    ...(candidates && {
      candidates: parseCandidates(await readInput(candidates, MAXIMUM_CANDIDATES_BYTES), candidates),
    }),
    ...(attested && { policies: attested.map((digest) => parseHex(digest, "--attested", 32)) }),
  };
}

export interface NewKeyOptions extends PolicyOptions, MandateOptions, CandidateOptions {
  readonly custodian?: readonly string[];
  readonly custodians?: string;
  readonly threshold?: string;
  readonly shares?: string;
  readonly lifetime?: string;
  readonly recoveryTo?: readonly string[];
  readonly recoveryRecipient?: readonly string[];
}

/** Adds the options of commands that give custodians a key. */
export function withNewKeyOptions(command: Command): Command {
  const withPolicy = command
    .option("--custodian <pin@host:port...>", "custodians; a further `,2` gives one of them two shares")
    .option("--custodians <number>", "number of custodians to choose among those that offer themselves on the ledger")
    .addOption(
      candidatesOption("choose among the custodians in this file: pin@host:port and the operator on each line"),
    )
    .option(
      "--attested <digest...>",
      "appraisal policies (`attest policy check`): trust machines that satisfy one more; excludes nobody",
    )
    .option(
      ONLY_ATTESTED,
      "give shares only to custodians on machines of this fleet that pass this policy; needs a standby, and does not prove separate machines",
    )
    .option("--shares <number>", "shares in all, divided among the custodians by trust (default: one for each)")
    .option(
      "--threshold <number>",
      "shares that an operation needs (default: more than half); ECDSA needs 2n - 1 (default: half)",
    )
    .option("--user <user...>", "others that may use the key: pins of clients, device:<index>, account:<address>")
    .option("--allow <operation...>", `what the key may sign: ${Object.keys(OPERATIONS).join(", ")}`, ["any"])
    .option("--daily <number>", "operations a day that each share takes part in; 0 for no limit", "0")
    .option("--lifetime <time>", "time after which the key does nothing (default: no end)")
    .option("--recovery-to <folder...>", "a folder for each recovery file (default: encrypted, in the data folder)")
    .option(
      "--recovery-recipient <recipient...>",
      "encrypt the recovery files with age: a recipient for each, or one for all (default: that of `keys init`)",
    )
    .option(
      "--deletion-delay <time>",
      "time in which deletions and changes can be cancelled, from 1h",
      `${DELETION_DELAY.standard}s`,
    );
  return withRules(withPolicy);
}

/** @throws SwarmkeepError `which-custodians`, `bad-candidate`, and errors from the other options */
export async function parseNewKey(context: CommandContext, options: NewKeyOptions): Promise<Omit<KeySettings, "kind">> {
  const { custodian, custodians } = options;
  if ((custodian === undefined) === (custodians === undefined)) throw noCustodians();
  const lifetime = options.lifetime === undefined ? 0 : parseDuration(options.lifetime, "--lifetime");
  return {
    custodians: custodian ?? parseCount(custodians as string, "--custodians", MAXIMUM_COMMITTEE, 3),
    ...(await parseCandidateOptions(options)),
    onlyAttested: await parseRequirement(context, options.onlyAttested),
    shares: parseShares(options.shares),
    threshold: parseThreshold(options.threshold),
    ...(options.recoveryTo && { recoveryTo: options.recoveryTo }),
    ...(options.recoveryRecipient && { recoveryRecipients: options.recoveryRecipient }),
    expires: lifetime === 0 ? 0 : Math.floor(Date.now() / 1_000) + lifetime,
    ...parsePolicy(options),
    ...parseMandate(options),
  };
}

function noCustodians(): SwarmkeepError {
  return new SwarmkeepError("either the custodians or their number has to be given", {
    kind: "usage",
    code: "which-custodians",
    advice: "Name them with --custodian pin@host:port ..., or have three of them chosen with --custodians 3.",
  });
}

/** The parts of a policy that the options set. */
export function parsePolicy({
  user,
  allow,
  daily,
  deletionDelay,
  hours,
  approvals,
  deletionApprovals,
  changeApprovals,
  approver,
}: PolicyOptions): PolicySettings {
  return {
    ...(user && { users: user.map(parseUser) }),
    ...(approver && { approvers: approver.map(parseUser) }),
    ...(allow && { operations: [...new Set(allow.map((text): Operation => choose(OPERATIONS, text, "--allow")))] }),
    ...(daily !== undefined && { dailyLimit: parseCount(daily, "--daily", 1_000_000_000) }),
    ...(deletionDelay !== undefined && {
      deletionDelay: parseDuration(deletionDelay, "--deletion-delay", DELETION_DELAY),
    }),
    ...(hours && { hours: hours.join() === "any" ? [] : hours.map(parseHours) }),
    ...(approvals !== undefined && { approvals: parseCount(approvals, "--approvals", MAXIMUM_USERS) }),
    ...(deletionApprovals !== undefined && {
      deletionApprovals: parseCount(deletionApprovals, "--deletion-approvals", MAXIMUM_USERS - 2, 1),
    }),
    ...(changeApprovals !== undefined && {
      changeApprovals: parseCount(changeApprovals, "--change-approvals", MAXIMUM_USERS - 2, 1),
    }),
  };
}

export function parseShares(text: string | undefined): number | undefined {
  return text === undefined ? undefined : parseCount(text, "--shares", MAXIMUM_COMMITTEE, 3);
}

export function parseThreshold(text: string | undefined): number | undefined {
  return text === undefined ? undefined : parseCount(text, "--threshold", MAXIMUM_COMMITTEE, 2);
}

export interface SourceOptions extends CandidateOptions {
  readonly custodian?: readonly string[];
}

/** Returns the custodians that options name, at which a restored client can find its keys. */
export async function parseSources(options: SourceOptions): Promise<readonly Target[]> {
  const { candidates = [] } = await parseCandidateOptions(options);
  return [...(options.custodian ?? []).map(parseTarget), ...candidates];
}
