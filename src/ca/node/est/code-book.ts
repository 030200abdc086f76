/**
 * One-time codes that registrars sent to this validator (docs/protocol.md, section 14.3). `use-book.ts` records which
 * were used.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { malformed } from "../../../base/encoding/refusal.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import {
  type EnrolmentCode,
  type EnrolmentCodes,
  MAXIMUM_CODE_LIFETIME,
  decodeEnrolmentCodes,
  encodeCodeList,
  encodeEnrolmentCodes,
  hashOfCode,
} from "../../core/est/enrolment-codes.js";
import { readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { FileUses } from "../issuing/file-uses.js";
import type { Projection } from "../../../base/ledger/projection.js";
import {
  type MeshContext,
  type SignerCheck,
  type SigningStatus,
  expectOfRegistrar,
  signerCheck,
} from "../../../committee/node/published.js";

/** Maximum number of valid codes for one device; the oldest is dropped first. */
const CODES_PER_DEVICE = 4;
const SUFFIX = ".codes.cbor";

/** A code as received, and its expiry in seconds since 1970. */
export interface OpenCode extends EnrolmentCode {
  readonly expiry: number;
}

/** With the file that contains it. */
interface KeptCode extends OpenCode {
  readonly path: string;
  /** Whether the file has further codes. */
  readonly isShared: boolean;
  readonly isOfRegistrar: SignerCheck;
}

export class CodeBook {
  readonly #folder: string;
  readonly #context: MeshContext;
  readonly #codes = new Map<number, readonly KeptCode[]>();
  readonly #files = new FileUses();

  private constructor(folder: string, context: MeshContext) {
    this.#folder = folder;
    this.#context = context;
  }

  /** @param now seconds since 1970; expired codes are deleted, on disk as well */
  static async open(folder: string, context: MeshContext, now: number): Promise<CodeBook> {
    const book = new CodeBook(folder, context);
    for (const name of (await readdir(folder)).filter((file) => file.endsWith(SUFFIX))) {
      const path = join(folder, name);
      await book.#keep(path, decodeEnrolmentCodes(await readLimited(path)), now);
    }
    return book;
  }

  /**
   * Stores codes of a fleet that its registrar signed. @returns their number
   * @throws Refusal `malformed`; SwarmkeepError `bad-expiry`, and those of `expectOfRegistrar`
   */
  async take(body: Uint8Array, signingStatus: SigningStatus, now: number): Promise<number> {
    const message = decodeEnrolmentCodes(body);
    const { fleetId, expiry, codes, signature } = message;
    // Its holder could otherwise displace the codes of the device.
    if (codes.some(({ keyHash }) => keyHash.every((byte) => byte === 0))) {
      throw malformed("codes", "contains the credential of an ACME client, which is not a one-time code");
    }
    const { codesHash, digest } = this.#digestOf(message);
    if (expiry <= now || expiry > now + MAXIMUM_CODE_LIFETIME) {
      throw new SwarmkeepError(`the codes expire at ${when(expiry)}, but the current time is ${when(now)}`, {
        kind: "refused",
        code: "bad-expiry",
        advice: "Choose an expiry within 30 days.",
      });
    }
    expectOfRegistrar(signingStatus.projection, { fleetId, digest, signature, devices: codes }, "codes");
    const path = join(this.#folder, `${fleetId}-${bytesToHex(codesHash.subarray(0, 16))}${SUFFIX}`);
    await writeAtomically(path, encodeEnrolmentCodes(message));
    this.#dropFormer(new Set(codes.map(({ index }) => index)), signingStatus.projection, now);
    await this.#keep(path, message, now);
    return codes.length;
  }

  #digestOf({ fleetId, codes, expiry }: EnrolmentCodes): { codesHash: Uint8Array; digest: Uint8Array } {
    const codesHash = keccak_256(encodeCodeList(codes));
    const values = { fleetId, codesHash, expiry };
    return { codesHash, digest: statementDigest(this.#context.separators.fleets, "EnrolmentCodes", values) };
  }

  /**
   * Drops codes of former registrars that could displace those of these devices: their own, and those whose file would
   * bring back others at the next start.
   */
  #dropFormer(devices: ReadonlySet<number>, projection: Projection, now: number): void {
    for (const [index, kept] of this.#codes) {
      const valid = kept.filter((one) => !(one.isShared || devices.has(index)) || one.isOfRegistrar(projection));
      if (valid.length < kept.length) this.#set(index, valid, now);
    }
  }

  /**
   * Keeps the codes of each device that expire last, so that an old message that is sent again replaces no newer code.
   * Deletes files without any of these.
   */
  async #keep(path: string, message: EnrolmentCodes, now: number): Promise<void> {
    const { codes, expiry } = message;
    const isOfRegistrar = signerCheck({ ...message, ...this.#digestOf(message) });
    this.#files.count(path, 0);
    for (const code of codes) {
      const others = (this.#codes.get(code.index) ?? []).filter(({ codeHash }) => !equalBytes(codeHash, code.codeHash));
      this.#set(code.index, [...others, { ...code, expiry, path, isShared: codes.length > 1, isOfRegistrar }], now);
    }
    // Remove expired codes here, since no further message may arrive for their devices.
    for (const [index, kept] of this.#codes) if (kept.some((one) => one.expiry <= now)) this.#set(index, kept, now);
    await this.#files.removeUnused();
  }

  #set(index: number, codes: readonly KeptCode[], now: number): void {
    const open = codes.filter(({ expiry }) => expiry > now).toSorted((a, b) => a.expiry - b.expiry);
    const after = open.slice(-CODES_PER_DEVICE);
    for (const { path } of this.#codes.get(index) ?? []) this.#files.count(path, -1);
    for (const { path } of after) this.#files.count(path, 1);
    if (after.length === 0) this.#codes.delete(index);
    else this.#codes.set(index, after);
  }

  /** Returns the code of a device with these characters, used or not; undefined if its registrar gave it none. */
  find(index: number, characters: string, now: number, projection: Projection): OpenCode | undefined {
    const hash = hashOfCode(characters);
    const code = this.#codes.get(index)?.find(({ codeHash, expiry }) => equalBytes(codeHash, hash) && expiry > now);
    return code?.isOfRegistrar(projection) === true ? code : undefined;
  }
}
