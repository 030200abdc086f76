/**
 * Files that a validator publishes for TLS software: the mesh certificate and the revocation lists, signed by the
 * committee, on disk and in memory.
 */
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { entityTag } from "../../../base/net/caching.js";
import { MAXIMUM_CRL_LENGTH, readCrlFrame } from "../../core/x509/x509-crl.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { KeyedQueues } from "../../../base/runtime/work-queue.js";
import { type ListHistory, historyOf } from "./list-history.js";

export type FileName = "authority" | "firstAuthority" | "link" | "crl" | "deltaCrl";

/** Limits for the download of a CRL from another member. */
export const CRL_DOWNLOAD = { maximumAnswerBytes: MAXIMUM_CRL_LENGTH, timeoutMilliseconds: 60_000 } as const;

export interface PublishedFile {
  /** DER. */
  readonly content: Uint8Array;
  /** The signed bytes. */
  readonly tbs: Uint8Array;
  /** The CRL number; 0 for a CA certificate. */
  readonly number: number;
  /** Seconds since 1970: beginning and end of the validity. */
  readonly modified: number;
  readonly until: number;
  /** The `entityTag` of the content. */
  readonly etag: string;
  /** The recent changes of a complete CRL; undefined for delta CRLs and certificates. */
  readonly history?: ListHistory | undefined;
}

const NAMES: Readonly<Record<FileName, string>> = {
  authority: "authority.der",
  firstAuthority: "first-authority.der",
  link: "link.der",
  crl: "crl.der",
  deltaCrl: "crl-delta.der",
};

const isAuthority = (name: FileName): boolean => name !== "crl" && name !== "deltaCrl";

/** The last result of `isSignedBy` for each file, since a CRL can have many megabytes. */
const verdicts = new WeakMap<PublishedFile, { readonly key: Uint8Array; readonly isSigned: boolean }>();

/** Returns whether an Ed25519 group key has signed a file, which ends with its signature. */
export function isSignedBy(file: PublishedFile, key: Uint8Array, signatures: DeviceSignatures): boolean {
  const known = verdicts.get(file);
  if (known?.key === key) return known.isSigned;
  const isSigned = signatures.verifyEd25519(key, file.tbs, file.content.subarray(-64));
  verdicts.set(file, { key, isSigned });
  return isSigned;
}

/**
 * Parses a certificate or CRL for the metadata with which it is served.
 * @throws Refusal
 */
async function describe(name: FileName, content: Uint8Array, previous?: PublishedFile): Promise<PublishedFile> {
  const etag = entityTag(content);
  if (isAuthority(name)) {
    const { tbs, notBefore, notAfter } = decodeX509Certificate(content, name);
    return { content, tbs, number: 0, modified: notBefore, until: notAfter, etag };
  }
  const { tbs, number, thisUpdate, nextUpdate } = readCrlFrame(content);
  const history = name === "crl" ? await historyOf(content, previous?.history) : undefined;
  return { content, tbs, number, modified: thisUpdate, until: nextUpdate, etag, history };
}

export class X509Files {
  readonly #folder: DataFolder;
  readonly #files = new Map<FileName, PublishedFile>();
  readonly #writes = new KeyedQueues();
  readonly #listeners: (() => void)[] = [];

  private constructor(folder: DataFolder) {
    this.#folder = folder;
  }

  static async open(folder: DataFolder): Promise<X509Files> {
    const files = new X509Files(folder);
    for (const name of Object.keys(NAMES) as FileName[]) {
      const path = folder.file(NAMES[name]);
      const content = await readIfPresent(path, MAXIMUM_CRL_LENGTH);
      if (content === undefined) continue;
      try {
        files.#files.set(name, await describe(name, content));
      } catch (cause) {
        throw new SwarmkeepError(`${path} has invalid content`, {
          kind: "environment",
          code: "x509-file-damaged",
          advice: "Remove it: the committee signs the next one with the next revocation head.",
          details: { path },
          cause,
        });
      }
    }
    return files;
  }

  get(name: FileName): PublishedFile | undefined {
    return this.#files.get(name);
  }

  /** Calls `listener` after each new file is stored. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Stores a verified file, unless there is a newer one of the same signer.
   * @param hasSameSigner whether the key that signed `content` has also signed the stored file
   */
  async put(
    name: FileName,
    content: Uint8Array,
    hasSameSigner: (stored: PublishedFile) => boolean = () => true,
  ): Promise<void> {
    await this.#writes.run(name, async () => {
      const stored = this.#files.get(name);
      const known = stored !== undefined && hasSameSigner(stored) ? stored : undefined;
      if (known !== undefined && !isAuthority(name) && readCrlFrame(content).number <= known.number) return;
      const file = await describe(name, content, known);
      await writeAtomically(this.#folder.file(NAMES[name]), content, PUBLIC_FILE);
      this.#files.set(name, file);
      for (const listener of this.#listeners) listener();
    });
  }
}
