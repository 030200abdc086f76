/**
 * The uses of one-time codes, which are replicated with the codes (docs/protocol/est.md, section 14.3). Within a term,
 * each signer's own `UseBook` keeps a code from being used twice, because any two quorums share an honest signer. These
 * records do the same for later committees, and after a restore.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { type CodeUse, decodeCodeUse, encodeCodeUse } from "../../core/est/code-use.js";
import { MAXIMUM_CODE_LIFETIME, hashOfCode } from "../../core/est/enrolment-codes.js";
import type { EstOrder } from "../../core/est/est-issuance.js";
import { filePerRecord } from "../replication/record-files.js";
import { type RecordKind, RecordStore, lowestFirst } from "../replication/record-store.js";
import type { Replicating } from "../replication/replication.js";
import type { CodeBook, OpenCode } from "./code-book.js";

/** Seconds for which the next committee accepts the same request, whose signing the handover may have interrupted. */
export const HANDOVER_RETRY_SECONDS = 60;

export interface CodeUsesOptions {
  readonly folder: string;
  readonly codes: Pick<CodeBook, "expiryOf" | "replicateUsed">;
  readonly replication: Pick<Replicating, "term">;
  /** When the validator's folder was last restored, in seconds since 1970. Its `UseBook` may lack earlier uses. */
  readonly restoredAt: number | undefined;
}

const keyOf = ({ index, characters }: CodeUse | OpenCode): string =>
  `${index}-${bytesToHex(hashOfCode(characters).subarray(0, 16))}`;

export class CodeUses {
  readonly store: RecordStore<CodeUse>;
  readonly #options: CodeUsesOptions;

  private constructor(options: CodeUsesOptions) {
    this.#options = options;
    const { folder, codes } = options;
    const kind: RecordKind<CodeUse> = {
      name: "code-uses",
      decode: decodeCodeUse,
      keyOf,
      // Nothing proves term and time. The earliest use wins, so a false record cannot make a code valid for longer.
      rankOf: ({ term, time }) => [lowestFirst(term), lowestFirst(time)],
      check(use) {
        if (codes.expiryOf(use) === 0) throw malformed("codeUse", `names no code of device ${use.index}`);
      },
      hasEnded: (use, time) => codes.expiryOf(use) <= time,
    };
    this.store = new RecordStore(kind, filePerRecord(folder, ".code-use.cbor"));
  }

  /** @throws SwarmkeepError `record-damaged` */
  static async open(options: CodeUsesOptions): Promise<CodeUses> {
    const uses = new CodeUses(options);
    await uses.store.load();
    return uses;
  }

  /** Returns whether the code of a request was used in an earlier term, or before this validator was restored. */
  isSpent({ code, identity, fields }: EstOrder<OpenCode>): boolean {
    const use = code && this.store.find(keyOf(code))?.record;
    if (code === undefined || use === undefined) return false;
    const { replication, restoredAt = -Infinity } = this.#options;
    if (use.term >= replication.term && use.time > restoredAt + CLOCK_SKEW_SECONDS) return false;
    // A false record can name the previous term for a use in this one, which only an intact `UseBook` would reveal.
    const earliestTerm = replication.term - Number(code.expiry - MAXIMUM_CODE_LIFETIME > restoredAt);
    const isRecent = use.term >= earliestTerm && fields.notBefore <= use.time + HANDOVER_RETRY_SECONDS;
    return !(isRecent && equalBytes(use.request, identity));
  }

  /** Stores the use of a request's code, before this member sends its share. */
  async record({ code, identity, fields }: EstOrder<OpenCode>): Promise<void> {
    const { codes, replication } = this.#options;
    if (code === undefined) return;
    await this.store.put([
      encodeCodeUse({ ...code, request: identity, term: replication.term, time: fields.notBefore }),
    ]);
    await codes.replicateUsed(code);
  }
}
