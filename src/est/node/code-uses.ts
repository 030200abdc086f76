/**
 * The uses of one-time codes, which are replicated with the codes (docs/protocol/est.md, section 3). Within a term,
 * each signer's own `UseStore` keeps a code from being used twice, because any two quorums share an honest signer.
 * These records do the same for later committees, and after a restore or the loss of the database.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { malformed } from "../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { type CodeUse, decodeCodeUse, encodeCodeUse } from "../core/code-use.js";
import { MAXIMUM_CODE_LIFETIME, hashOfCode } from "../../ca/core/enrolment-codes.js";
import { isForAnyKey } from "../../ca/core/first-boot.js";
import type { ApprovedEstRequest } from "../core/est-issuance.js";
import type { IssuedStore } from "../../ca/node/issuing/issued-store.js";
import type { RecordDatabase } from "../../ca/node/replication/record-database.js";
import { lowestFirst } from "../../ca/node/replication/replicated-store.js";
import type { Replicating } from "../../ca/node/replication/replication.js";
import { type TableKind, TableStore } from "../../ca/node/replication/table-store.js";
import { type CodeStore, type OpenCode, keyOfCode } from "./code-store.js";

/** Seconds for which the next committee accepts the same request, whose signing the handover may have interrupted. */
export const HANDOVER_RETRY_SECONDS = 60;

export interface CodeUsesOptions {
  readonly database: RecordDatabase;
  readonly codes: Pick<CodeStore, "expiryOf" | "replicateUsed" | "addUses">;
  readonly replication: Pick<Replicating, "term">;
  /** When the validator's folder was last restored, in seconds since 1970. Its `UseStore` may lack earlier uses. */
  readonly restoredAt: number | undefined;
  /** The database that contains the `UseStore`. If it was lost, earlier uses are forgotten, as after a restore. */
  readonly issued: Pick<IssuedStore, "state">;
}

type Using = Pick<ApprovedEstRequest<OpenCode>, "code" | "identity" | "fields">;

const keyOf = ({ index, characters }: CodeUse | OpenCode): string =>
  keyOfCode({ index, codeHash: hashOfCode(characters) });

export class CodeUses {
  readonly store: TableStore<CodeUse>;
  readonly #options: CodeUsesOptions;

  private constructor(options: CodeUsesOptions) {
    this.#options = options;
    const { database, codes } = options;
    const kind: TableKind<CodeUse> = {
      name: "code-uses",
      decode: decodeCodeUse,
      keyOf,
      // Term and time are not authenticated. The earliest use wins, so a forged record cannot extend a code's validity.
      precedenceOf: ({ term, time }) => [lowestFirst(term), lowestFirst(time)],
      check(use) {
        if (codes.expiryOf(use) === 0) throw malformed("codeUse", `names no code of device ${use.index}`);
      },
      hasEnded: (use, time) => codes.expiryOf(use) <= time,
      dueAt: (use) => codes.expiryOf(use),
    };
    this.store = new TableStore(kind, database, ".code-use.cbor");
  }

  /** Opens the records of used codes, and migrates the files of earlier versions. @throws SwarmkeepError `record-damaged` */
  static async open(options: CodeUsesOptions): Promise<CodeUses> {
    const uses = new CodeUses(options);
    await uses.store.open();
    options.codes.addUses(uses.store, (key) => [key]);
    return uses;
  }

  /** Returns whether any member is known to have signed for a code. */
  has(code: OpenCode): boolean {
    return this.store.find(keyOf(code)) !== undefined;
  }

  /**
   * Returns whether the code of a request was used in an earlier term, or before this validator was restored or lost
   * its database.
   */
  isSpent({ code, identity, fields }: Using): boolean {
    const use = code && this.store.find(keyOf(code))?.record;
    if (code === undefined || use === undefined) return false;
    const { replication } = this.#options;
    if (use.term >= replication.term && use.time > this.#intactSince + CLOCK_SKEW_SECONDS) return false;
    // Nobody has signed the record's request, so a retry is safe only if the code itself determines who chooses the key.
    if (isForAnyKey(code)) return true;
    // Allow the retry of a use from the previous term only if this member's `UseStore` has been intact for the code's
    // whole life. A forged record could date a use from this term back to the previous one, and only that store would
    // reveal it.
    const earliestTerm = replication.term - Number(this.#isIntactFor(code));
    const isRecent = use.term >= earliestTerm && fields.notBefore <= use.time + HANDOVER_RETRY_SECONDS;
    return !(isRecent && equalBytes(use.request, identity));
  }

  /** Returns whether this validator has been neither restored nor without its database since a code can have been issued. */
  #isIntactFor(code: OpenCode): boolean {
    return code.expiry - MAXIMUM_CODE_LIFETIME > this.#intactSince;
  }

  get #intactSince(): number {
    const { issued, restoredAt = -Infinity } = this.#options;
    return Math.max(restoredAt, issued.state.lostAt ?? -Infinity);
  }

  /** Stores the use of a request's code, before this member sends its share. */
  async record({ code, identity, fields }: Using): Promise<void> {
    const { codes, replication } = this.#options;
    if (code === undefined) return;
    await this.store.put([
      encodeCodeUse({ ...code, request: identity, term: replication.term, time: fields.notBefore }),
    ]);
    await codes.replicateUsed(code);
  }
}
