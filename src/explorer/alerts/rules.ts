/**
 * Alert rules. Each rule reports its current conditions, based on the same data as the pages. The index is the
 * explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import { endingFindings } from "../views/overview/endings.js";
import { ceremonyFinding } from "../views/overview/handover.js";
import { type Facts, factsOf } from "../views/overview/facts.js";
import { SIGNATURES, findingsOf, overdueFrom } from "../views/overview/findings.js";
import { issuerFindings } from "../views/overview/issuer.js";
import { seatsOf } from "../views/overview/members.js";
import { nodesFinding } from "../views/overview/nodes.js";
import { recoveryFinding } from "../views/overview/recovery.js";
import { minimumStake } from "../views/validators/table.js";
import { costOf, inGwei } from "../fees.js";
import type { IndexStatus } from "../status.js";
import type { ViewContext } from "../view.js";
import { capital, span, membersNamed } from "../wording.js";
import { ether } from "../words.js";

export interface Condition {
  /** The account of the affected validator. */
  readonly validator?: string;
  /** Tells apart the conditions of one rule that concern no validator. */
  readonly subject?: string;
  readonly summary: string;
  /** Page with details. */
  readonly path: string;
}

/** A rule's thresholds by name, in wei, blocks, gas or seconds. */
export type Limits = Readonly<Record<string, bigint>>;

export interface Observation {
  /** Seconds since 1970. */
  readonly now: number;
  readonly status: IndexStatus;
  /** Access to the mesh's data; undefined until the explorer has found the mesh on the chain. */
  readonly context: ViewContext | undefined;
}

interface Rule {
  /** Limits that a file may set, with their units. */
  readonly limits: Readonly<Record<string, "ether" | "number">>;
  /** Whether at least one of the rule's limits must be configured. */
  readonly needsLimit?: boolean;
  /** Whether the rule also applies if the file does not name it. */
  readonly isAlwaysOn?: boolean;
  /** Seconds for which a condition has to last before the alert, unless the file sets another value. */
  readonly patience: number;
}

interface LedgerRule extends Rule {
  check(facts: Facts, context: ViewContext, limits: Limits): readonly Condition[];
}

/** Maximum number of alerts about low stakes, one for each validator. */
const MOST_VALIDATORS = 100;
const DAY = 86_400;
const USUAL_BLOCKS = 20n;

function downIn({ office, labels }: Facts): string {
  const down = office === undefined ? [] : seatsOf(office).filter(({ isDown }) => isDown);
  return down.length === 0 ? "" : ` Down: ${membersNamed(down, labels)}.`;
}

const LEDGER_RULES = {
  "ceremony-stuck": {
    limits: {},
    patience: 120,
    check(facts) {
      const finding = ceremonyFinding(facts);
      if (finding?.level !== "warning") return [];
      return [{ summary: finding.detail, path: finding.path ?? "/ceremonies" }];
    },
  },
  "signatures-missing": {
    limits: {},
    patience: 0,
    check: (facts) =>
      findingsOf(facts)
        .filter(({ title, level }) => title === SIGNATURES && level === "bad")
        .map(({ detail }) => ({ summary: detail + downIn(facts), path: "/" })),
  },
  "head-overdue": {
    limits: {},
    patience: 0,
    check(facts) {
      const { head, now, postedEvery } = facts;
      if (head === undefined || facts.isDissolved === true || now <= overdueFrom(facts, head.issued)) return [];
      const age = `The newest revocation head is ${span(now - head.issued)} old, although one is due every ${span(postedEvery)}`;
      const end = now > head.expires ? "it has expired" : `it expires in ${span(head.expires - now)}`;
      return [{ summary: `${age}; ${end}.`, path: "/revocation" }];
    },
  },
  "validator-silent": {
    limits: {},
    patience: 0,
    check({ office, labels }) {
      if (office === undefined) return [];
      // Include unresponsive candidates, so that a validator's alert does not end merely because it lost its seat.
      const others = office.silentCandidates.map((one) => ({ ...one, seat: 0 }));
      return [...seatsOf(office), ...others].flatMap(({ seat, account, silent }) => {
        const who = seat === 0 ? "A validator without a seat" : capital(membersNamed([{ seat, account }], labels));
        return silent === undefined
          ? []
          : { validator: account, summary: `${who} ${silent}.`, path: `/validators/${account}` };
      });
    },
  },
  "ledger-node-missing": {
    limits: {},
    // A node's restart raises no alert.
    patience: 120,
    check({ nodes }) {
      const finding = nodesFinding(nodes);
      return finding === undefined || finding.level === "good" ? [] : [{ summary: finding.detail, path: "/" }];
    },
  },
  "deadline-near": {
    limits: {},
    patience: 0,
    check(facts) {
      const due = [...endingFindings(facts.endings ?? [], facts.now), ...issuerFindings(facts)].filter(
        ({ remedy }) => remedy !== undefined,
      );
      return due.map(({ title, detail, remedy, path = "/" }) => ({
        subject: title,
        summary: `${detail} ${remedy}`,
        path,
      }));
    },
  },
  "stake-low": {
    limits: { ether: "ether" },
    patience: 0,
    check(_, { database }, limits) {
      const least = limits["ether"] ?? minimumStake(database);
      return database
        .all<{ account: string; stake: string }>(
          `SELECT account, stake FROM validators INDEXED BY validatorsNowByStake
           WHERE until IS NULL AND gwei < ? AND state = 'active' ORDER BY gwei, position LIMIT ?`,
          inGwei(least),
          MOST_VALIDATORS,
        )
        .map(({ account, stake }) => ({
          validator: account,
          summary: `Its stake is ${ether(stake)}, below ${ether(String(least))}.`,
          path: `/validators/${account}`,
        }));
    },
  },
  "funds-low": {
    limits: {},
    // Wait an hour, so that short gas price spikes raise no alert.
    patience: 3_600,
    check: ({ lowFunds = [] }) =>
      lowFunds.map(({ account, warning }) => ({
        validator: account,
        summary: `Its account ${warning}.`,
        path: `/validators/${account}`,
      })),
  },
  "recovery-requested": {
    limits: {},
    // Alert at once: if an attacker requested a recovery with a stolen root key, it takes effect unless somebody
    // cancels it in time.
    patience: 0,
    isAlwaysOn: true,
    check(facts) {
      const finding = recoveryFinding(facts);
      return finding === undefined ? [] : [{ summary: `${finding.detail} ${finding.remedy}`, path: finding.path }];
    },
  },
  "root-replacement-requested": {
    limits: {},
    patience: 0,
    check(_, { database }) {
      const last = database.get<{ name: string }>(
        `SELECT name FROM events INDEXED BY eventsByName
         WHERE name IN ('RootReplacementRequested', 'RootReplacementCancelled', 'RootReplaced', 'KeysSucceeded', 'RecoveryStarted')
         ORDER BY id DESC LIMIT 1`,
      );
      if (last?.name !== "RootReplacementRequested") return [];
      const summary =
        "A spare key waits to replace the root. If the operators did not approve it, shares are stolen: replace the group keys.";
      return [{ summary, path: "/events?name=RootReplacementRequested" }];
    },
  },
  "cost-above": {
    limits: { ether: "ether", gas: "number" },
    needsLimit: true,
    patience: 0,
    check({ now }, { database }, limits) {
      const { gas, wei } = costOf(database, Math.floor(now / DAY));
      const isAbove = (value: bigint, limit: bigint | undefined): boolean => limit !== undefined && value > limit;
      if (!isAbove(BigInt(gas), limits["gas"]) && !isAbove(wei, limits["ether"])) return [];
      return [{ summary: `Today's transactions have cost ${ether(String(wei))} and ${gas} gas.`, path: "/gas" }];
    },
  },
} satisfies Readonly<Record<string, LedgerRule>>;

const INDEX_RULE = "index-behind";

export type RuleName = keyof typeof LEDGER_RULES | typeof INDEX_RULE;

export const RULES: Readonly<Record<RuleName, Rule>> = {
  ...LEDGER_RULES,
  [INDEX_RULE]: { limits: { blocks: "number" }, patience: 60 },
};

/** Reports an index that is too far behind the chain, or whose node is unavailable. */
function behind({ status }: Observation, { blocks = USUAL_BLOCKS }: Limits): readonly Condition[] {
  const { problem, head, block } = status;
  if (problem !== undefined)
    return [{ summary: `${capital(problem.message)}. The index ends at block ${block}.`, path: "/" }];
  if (BigInt(Math.max(0, head - block)) <= blocks) return [];
  return [{ summary: `The index is ${head - block} blocks behind the chain.`, path: "/" }];
}

/**
 * Returns the conditions by rule. Rules that need newer blocks than the index has are omitted, and their alerts do not
 * change.
 */
export function conditionsOf(
  observation: Observation,
  rules: ReadonlyMap<RuleName, Limits>,
): ReadonlyMap<RuleName, readonly Condition[]> {
  const { status, context } = observation;
  const facts = context !== undefined && status.phase === "live" ? factsOf(context) : undefined;
  const found = new Map<RuleName, readonly Condition[]>();
  for (const [name, limits] of rules) {
    if (name === INDEX_RULE) found.set(name, behind(observation, limits));
    else if (facts !== undefined && context !== undefined)
      found.set(name, (LEDGER_RULES[name] as LedgerRule).check(facts, context, limits));
  }
  return found;
}
