/**
 * The one-time codes that registrars have issued (docs/protocol/est.md, section 3). `code-uses.ts` and
 * `signed-uses.ts` have their uses.
 */
import { dirname } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { Projection } from "../../ledger/projection.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type MeshContext, expectOfRegistrar, signerCheck } from "../../committee/node/published.js";
import {
  type EnrolmentCode,
  MAXIMUM_CODES,
  MAXIMUM_CODE_LIFETIME,
  decodeEnrolmentCodes,
  hashOfCode,
  hashOfCodeList,
} from "../../ca/core/enrolment-codes.js";
import { firstBootEnd } from "../../ca/core/first-boot.js";
import type { RecordDatabase } from "../../ca/node/replication/record-database.js";
import { outdated } from "../../ca/node/replication/replicated-store.js";
import { type TableKind, TableStore } from "../../ca/node/replication/table-store.js";
import { CodeIndex, type CodeList, type ListFacts, type ListedCode } from "./code-index.js";
import { UnreplicatedCodes } from "./unreplicated-codes.js";

/** A device has at most this many valid codes: those that expire last. */
const CODES_PER_DEVICE = 4;

/** A valid code that a client has presented. */
export interface OpenCode extends EnrolmentCode {
  readonly characters: string;
  /** Seconds since 1970. */
  readonly expiry: number;
}

/** Sorts uploads by descending expiry. The digest breaks ties, so that all validators get the same order. */
const latestFirst = (a: ListFacts, b: ListFacts): number => b.expiry - a.expiry || Buffer.compare(a.digest, b.digest);

/**
 * Whether a first-boot code has expired or was cancelled. Anyone who finds such a code can enrol their own key, so a
 * newer code cancels it. The newer code is recognised by the later expiry of its upload.
 */
function isFirstBootOver({ code, list }: ListedCode, ofDevice: readonly ListedCode[], now: number): boolean {
  const end = firstBootEnd(code);
  if (end === undefined) return false;
  return (
    end <= now || ofDevice.some((other) => other.list.expiry > list.expiry && firstBootEnd(other.code) !== undefined)
  );
}

function tooManyCodes({ expiry, fleetId }: CodeList, code: EnrolmentCode | undefined): Error {
  return refused(
    "too-many-codes",
    `device ${code?.index} already has ${CODES_PER_DEVICE} codes that expire at ${when(expiry)} or later, or fleet ${fleetId} has no room for more`,
    "Choose a longer lifetime (`fleet code --lifetime`, `fleet add --token-lifetime`), or wait until codes have expired: a device keeps those that expire last.",
  );
}

export interface CodeStoreOptions extends ErasingOptions {
  readonly database: RecordDatabase;
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly nowSeconds: () => number;
}

type UseTable = Pick<TableStore<unknown>, "markDue" | "listAgain">;

/** Returns the key under which the use of a code is stored. */
export function keyOfCode({ index, codeHash }: Pick<EnrolmentCode, "index" | "codeHash">): string {
  return `${index}-${bytesToHex(codeHash.subarray(0, 16))}`;
}

export class CodeStore {
  readonly store: TableStore<CodeList>;
  readonly #uses: { readonly store: UseTable; readonly keysOf: (key: string) => readonly string[] }[] = [];
  readonly #unreplicated: UnreplicatedCodes;
  readonly #index: CodeIndex;
  readonly #options: CodeStoreOptions;

  private constructor(options: CodeStoreOptions) {
    const { database, projection, nowSeconds } = (this.#options = options);
    this.#index = new CodeIndex(database.store, (row) => this.store.atRow(row));
    const kind: TableKind<CodeList> = {
      name: "codes",
      decode: (encoded) => this.#decode(encoded),
      keyOf: ({ key }) => key,
      precedenceOf: ({ expiry }) => [expiry, 0],
      check: (list, tolerance) => this.#check(list, tolerance),
      isInForce: ({ isOfRegistrar }) => isOfRegistrar(projection),
      isRowInForce: (row) => this.#index.listAt(row).isOfRegistrar(projection),
      hasEnded: (list, time) => list.expiry <= time || this.#isDisplaced(list),
      dueAt: ({ expiry }) => expiry,
      withRoom: (lists) => lists.filter((list) => !this.#isDisplaced(list) && this.#hasRoom(list)),
      inserted: (row, list, isReplacement) => {
        this.#index.add(row, list);
        const crowded: number[] = [];
        for (const code of list.codes) {
          const rows = this.#index.rowsOf(code.index);
          if (rows.length > CODES_PER_DEVICE) crowded.push(...rows);
          // A member that has missed the extension of a code deletes its use at the earlier expiry.
          if (rows.length > 1 || isReplacement) this.#tellUses("listAgain", [code]);
        }
        for (const rival of new Set(crowded)) this.store.markDue(this.#index.listAt(rival).key);
      },
      deleted: (row, list) => {
        this.#index.remove(row, list);
        if (list.expiry > nowSeconds()) this.#tellUses("markDue", list.codes);
      },
    };
    this.store = new TableStore(kind, database, ".code-list.cbor");
    this.#unreplicated = new UnreplicatedCodes(kind, dirname(database.path));
  }

  /** Opens the one-time codes, and migrates the files of earlier versions. @throws SwarmkeepError `record-damaged` */
  static async open(options: CodeStoreOptions): Promise<CodeStore> {
    const book = new CodeStore(options);
    await book.#index.create();
    await book.store.open();
    await book.#unreplicated.load(erasureTime(options, options.nowSeconds()));
    return book;
  }

  /** Lets a table of uses follow the extension and the deletion of codes. @param keysOf maps the result of `keyOfCode` */
  addUses(store: UseTable, keysOf: (key: string) => readonly string[]): void {
    this.#uses.push({ store, keysOf });
  }

  #tellUses(action: keyof UseTable, codes: readonly EnrolmentCode[]): void {
    for (const { store, keysOf } of this.#uses) {
      for (const key of codes.flatMap((code) => keysOf(keyOfCode(code)))) store[action](key);
    }
  }

  /**
   * Stores codes of a fleet that its registrar signed.
   * @returns their number
   * @throws Refusal `malformed`; SwarmkeepError `bad-expiry`, `too-many-codes`, `record-outdated`, and the errors of
   *   `expectOfRegistrar`
   */
  async take(body: Uint8Array): Promise<number> {
    const list = this.#decode(body);
    this.#check(list, 0);
    // Checked before storing, since a refused list must not cancel codes, and afterwards for concurrent uploads.
    this.#expectEffective(list);
    const [stored] = await this.store.put([body]);
    if (stored === undefined) throw tooManyCodes(list, list.codes[0]);
    this.#expectEffective(stored);
    return list.codes.length;
  }

  /** Checks that each code of an upload is valid, and that a first-boot code cancels the device's other ones. */
  #expectEffective(list: CodeList): void {
    const isRival = (other: ListedCode): boolean =>
      other.list.key !== list.key && other.list.expiry >= list.expiry && firstBootEnd(other.code) !== undefined;
    for (const code of list.codes) {
      if (firstBootEnd(code) !== undefined && this.#validOf(code.index).some(isRival)) {
        throw outdated(`another first-boot code of device ${code.index}`);
      }
      if (this.#isDisplacedFor(code.index, list)) throw tooManyCodes(list, code);
    }
  }

  /** Returns the valid code of a device with these characters, used or not. @param now seconds since 1970 */
  find(index: number, characters: string, now: number): OpenCode | undefined {
    const hash = hashOfCode(characters);
    const valid = this.#validOf(index);
    const found = valid.find(({ code }) => equalBytes(code.codeHash, hash));
    if (found === undefined || found.list.expiry <= now || isFirstBootOver(found, valid, now)) return undefined;
    return { ...found.code, characters, expiry: found.list.expiry };
  }

  /** Returns the latest expiry that a stored upload gives this code, valid or not; 0 if no upload has it. */
  expiryOf(code: Pick<OpenCode, "index" | "characters">): number {
    return this.findStored(code)?.list.expiry ?? 0;
  }

  /** Returns a code, valid or not, with the stored upload that expires last. */
  findStored({ index, characters }: Pick<OpenCode, "index" | "characters">): ListedCode | undefined {
    const hash = hashOfCode(characters);
    return this.#codesOf(index).find(({ code }) => equalBytes(code.codeHash, hash));
  }

  /**
   * Replicates a code of an older version once its use is recorded: other validators accept a use only with its code.
   */
  async replicateUsed({ index, codeHash }: EnrolmentCode): Promise<void> {
    const listed = this.#codesOf(index).find(({ code }) => equalBytes(code.codeHash, codeHash));
    if (listed !== undefined)
      await this.#unreplicated.replicate(listed.list.key, this.store, this.#options.nowSeconds());
  }

  /** Returns a device's codes, sorted by `latestFirst`. */
  #codesOf(index: number): readonly ListedCode[] {
    return [...this.#index.codesOf(index), ...this.#unreplicated.codesOf(index)].sort((a, b) =>
      latestFirst(a.list, b.list),
    );
  }

  /** Returns a device's codes that its current registrar has signed, up to the limit. */
  #validOf(index: number): ListedCode[] {
    const valid: ListedCode[] = [];
    for (const listed of this.#codesOf(index)) {
      // The same upload can be in both the replicated store and `#unreplicated`.
      if (valid.some(({ list }) => list.key === listed.list.key)) continue;
      if (listed.list.isOfRegistrar(this.#options.projection) && valid.push(listed) === CODES_PER_DEVICE) break;
    }
    return valid;
  }

  /**
   * Returns whether an upload is useless, because each of its devices already has `CODES_PER_DEVICE` codes that expire
   * later.
   */
  #isDisplaced(list: CodeList): boolean {
    return list.codes.every(({ index }) => this.#isDisplacedFor(index, list));
  }

  #isDisplacedFor(index: number, list: CodeList): boolean {
    const last =
      this.#codesOf(index).length < CODES_PER_DEVICE ? undefined : this.#validOf(index)[CODES_PER_DEVICE - 1];
    return last !== undefined && latestFirst(last.list, list) < 0;
  }

  /**
   * Enforces a per-fleet limit. The per-device limit is not enough, since one valid code keeps its whole upload stored.
   */
  #hasRoom({ fleetId }: CodeList): boolean {
    const { projection } = this.#options;
    const batches = projection.fleets.get(BigInt(fleetId))?.batches ?? [];
    const room = batches.reduce((sum, { count }) => sum + 2 * CODES_PER_DEVICE * Number(count), MAXIMUM_CODES);
    if (this.#index.countOf(fleetId) < room) return true;
    return this.#index.countInForce(fleetId, projection) < room;
  }

  #decode(encoded: Uint8Array): CodeList {
    const message = decodeEnrolmentCodes(encoded);
    const { fleetId, codes, expiry } = message;
    const codesHash = hashOfCodeList(codes, undefined);
    const { fleets } = this.#options.context.separators;
    const digestOf = (hash: Uint8Array): Uint8Array =>
      statementDigest(fleets, "EnrolmentCodes", { fleetId, codesHash: hash, expiry });
    const signed = {
      ...message,
      digest: digestOf(codesHash),
      digestSince: (since: number) => digestOf(hashOfCodeList(codes, since)),
    };
    const key = `${fleetId}-${bytesToHex(codesHash.subarray(0, 16))}`;
    return { ...signed, key, isOfRegistrar: signerCheck(signed) };
  }

  #check(list: CodeList, tolerance: number): void {
    const { codes, expiry } = list;
    // Reject ACME credentials, which are signed in the same format but have a zero key hash. Only a few codes are kept
    // per device, so a client that uploaded its credentials here could push out the device's real codes.
    if (codes.some(({ keyHash }) => keyHash.every((byte) => byte === 0))) {
      throw malformed("codes", "contains the credential of an ACME client, which is not a one-time code");
    }
    const now = this.#options.nowSeconds();
    if (expiry <= now || expiry > now + MAXIMUM_CODE_LIFETIME + tolerance) {
      throw refused(
        "bad-expiry",
        `the codes expire at ${when(expiry)}, but the current time is ${when(now)}`,
        "Choose an expiry within 30 days.",
      );
    }
    expectOfRegistrar(this.#options.projection, { ...list, devices: codes }, "codes");
  }
}
