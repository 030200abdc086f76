/**
 * Decides whether this member helps to repair a share, and reports each decision (docs/protocol/committee.md, section
 * 1.9). The caller's TLS key proves too little, since every old copy of a validator's folder has it. So does the
 * instance lease, which a copy can claim, and which a running member may lack.
 */
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Counter, Gauge, Metrics } from "../../../base/runtime/metrics.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { visibleText } from "../../../base/statements/text.js";
import type { Contact } from "../../../ledger/members.js";
import type { RepairApproval, RepairRequest } from "../../core/repair.js";
import type { InOffice } from "../signing-status.js";
import { approveRepair, readRepairApproval } from "./repair-approvals.js";
import type { Confirmation } from "./repair-confirmation.js";

/** Seconds for which an approval outlasts its first use, since the attempt may fail at another helper. */
export const USED_APPROVAL_SECONDS = 600;
/** Number of replaced addresses that are asked. The oldest count, so that a thief cannot displace them with others. */
const FORMER_CONTACTS = 8;
/** Log lines for each account and kind of refusal. A member that waits for an approval asks every few seconds. */
const LOGGED_REFUSALS = { perSecond: 1 / 60, burst: 1 } as const;

export interface RepairGuardOptions {
  /** The validator's data folder. */
  readonly folder: string;
  /** Returns whether the late seat acknowledged its share in the order's ceremony. */
  readonly hasAcknowledged: (order: RepairRequest) => Promise<boolean>;
  readonly confirm: (contact: Contact, order: RepairRequest) => Promise<Confirmation>;
  readonly metrics: Metrics;
  readonly clock: Clock;
  readonly log: Logger;
}

type Term = Pick<InOffice, "committee" | "projection">;
type Result = "helped" | "unconfirmed" | "not-approved";

export class RepairGuard {
  readonly #options: RepairGuardOptions;
  readonly #count: Counter<"account" | "result">;
  readonly #time: Gauge<"account" | "result">;
  readonly #logged: TokenBuckets;

  constructor(options: RepairGuardOptions) {
    this.#options = options;
    const { metrics, clock } = options;
    const labels = ["account", "result"] as const;
    this.#count = metrics.counter("swarmkeep_share_repairs_total", "Requests to repair a member's share", labels);
    this.#time = metrics.gauge(
      "swarmkeep_share_repair_timestamp_seconds",
      "Time of the last request to repair a member's share",
      labels,
    );
    this.#logged = new TokenBuckets({ ...LOGGED_REFUSALS, now: () => clock.now() });
  }

  /**
   * Checks an order of `account`, which has the late seat.
   * @throws SwarmkeepError `repair-unconfirmed`, `repair-not-approved`, and file errors
   */
  async expectAllowed(order: RepairRequest, account: string, term: Term): Promise<void> {
    const isApproved = (await this.#approval(account, term)) !== undefined;
    const objection = await this.#objection(order, account, term, isApproved);
    if (objection !== undefined) this.#refuse(order, account, "unconfirmed", repairUnconfirmed(objection));
    if (!isApproved && (await this.#options.hasAcknowledged(order)))
      this.#refuse(order, account, "not-approved", notApproved(account));
  }

  /** Records a repair, before this member's sum is sent. @throws file errors */
  async recordHelp({ late, ceremony, helpers }: RepairRequest, account: string, term: Term): Promise<void> {
    const { folder, clock, log } = this.#options;
    const approval = await this.#approval(account, term);
    const expiry = seconds(clock) + USED_APPROVAL_SECONDS;
    if (approval !== undefined && expiry < approval.expiry) await approveRepair(folder, { ...approval, expiry });
    this.#measure(account, "helped");
    const endpoint = term.projection.member(account)?.contact?.endpoint;
    log.warn(
      { seat: late, account, endpoint, ceremony, helpers, isApproved: approval !== undefined },
      "helped to repair another member's share",
    );
  }

  async #approval(account: string, { committee, projection }: Term): Promise<RepairApproval | undefined> {
    const approval = await readRepairApproval(this.#options.folder, account);
    const isValid =
      approval?.epoch === committee.epoch &&
      approval.endpoint === projection.member(account)?.contact?.endpoint &&
      approval.expiry >= seconds(this.#options.clock);
    return isValid ? approval : undefined;
  }

  /** Returns why the order may come from a copy; undefined if the validator has confirmed it. */
  async #objection(
    order: RepairRequest,
    account: string,
    { projection }: Term,
    isApproved: boolean,
  ): Promise<string | undefined> {
    const start = projection.ceremonies.get(BigInt(order.ceremony))?.[0]?.blockNumber ?? 0;
    const current = projection.member(account)?.contact;
    if (current === undefined) return `${account} has no registered address`;
    // A copy can register its own address with the account key, but the original then still answers at the former one.
    // An approval overrides that answer, since the former machine may be the one that a thief controls.
    const former = (isApproved ? [] : projection.contactsSince(account, start))
      .filter(({ endpoint }) => endpoint !== current.endpoint)
      .slice(0, FORMER_CONTACTS);
    const [answer, ...others] = await Promise.all(
      [current, ...former].map((contact) => this.#options.confirm(contact, order)),
    );
    if (answer === "unreachable") return `the validator does not answer at ${visibleText(current.endpoint)}`;
    const denying = answer === "denied" ? current : former.find((_, i) => others[i] === "denied");
    return denying && `the validator that runs at ${visibleText(denying.endpoint)} has not confirmed the request`;
  }

  #refuse({ late, ceremony }: RepairRequest, account: string, result: Result, error: SwarmkeepError): never {
    this.#measure(account, result);
    if (this.#logged.take(`${account} ${result}`) === 0) {
      const facts = { seat: late, account, ceremony, code: error.code, reason: error.message };
      this.#options.log.warn(facts, "refused to repair another member's share");
    }
    throw error;
  }

  #measure(account: string, result: Result): void {
    this.#count.inc({ account, result });
    this.#time.set({ account, result }, seconds(this.#options.clock));
  }
}

export function repairUnconfirmed(reason: string): SwarmkeepError {
  return refused(
    "repair-unconfirmed",
    `the share is not repaired: ${reason}`,
    "Run the validator only at its registered address, with that port open. If its operator has started no second process, treat its keys as stolen.",
  );
}

function notApproved(account: string): SwarmkeepError {
  return refused(
    "repair-not-approved",
    `${account} has had its share before, and this validator's operator has not approved a repair`,
    `Propose \`swarmkeep mesh handover --restored ${account}\`, and have the other operators approve it.`,
    { account },
  );
}
