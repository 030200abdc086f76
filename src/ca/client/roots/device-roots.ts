/**
 * Detects a renewed or replaced root CA. Members report the sequence number of their root history in a response header,
 * and the device fetches a new trust bundle if that number differs from its own. Another header does the same for the
 * cross-certificate, whose name constraints can change under one root.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { when } from "../../../base/statements/time.js";
import { pem } from "../../../base/encoding/pem.js";
import type { ClientAnswer } from "../../../base/net/client.js";
import { type MeshTrust, decodeBundle } from "../../core/bundle.js";
import {
  COMPANY_HEADER,
  CROSS_HEADER,
  ROOTS_HEADER,
  crossMark,
  decodeRootHistory,
} from "../../core/roots/root-history.js";

/** Seconds for which the bundle is not fetched again if the last fetch brought no other root history. */
const QUIET_SECONDS = 60;

export class RootNews {
  /** The reported sequence numbers of the root history, by seat; mirrors share the key 0. They are unsigned hints. */
  readonly #reported = new Map<number, string>();
  #asked = { at: -Infinity, with: "" };
  /** The reported marks of the cross-certificate, likewise. */
  readonly #marks = new Map<number, string>();
  #hasMark = false;
  /** The highest precedence of a company chain that was reported since the last request for one, likewise. */
  #company = 0;
  #askedForCompany = { at: -Infinity, with: 0 };

  /** Whether a member has reported that the root has certified the same keys again. */
  get isRecertified(): boolean {
    return this.#hasMark;
  }

  note(seat: number, { headers }: Pick<ClientAnswer, "headers">): void {
    const sequence = headers?.[ROOTS_HEADER];
    if (typeof sequence === "string") this.#reported.set(seat, sequence);
    this.#company = Math.max(this.#company, Number(headers?.[COMPANY_HEADER]) || 0);
    const mark = headers?.[CROSS_HEADER];
    if (typeof mark !== "string") return;
    this.#marks.set(seat, mark);
    this.#hasMark = true;
  }

  /** Returns whether the company chain is to be fetched now. @param own the precedence of the stored one; 0 for none */
  takeCompany(own: number, now: number): boolean {
    const asked = this.#askedForCompany;
    if (this.#company <= own || (asked.with === own && Math.abs(now - asked.at) < QUIET_SECONDS)) return false;
    [this.#company, this.#askedForCompany] = [0, { at: now, with: own }];
    return true;
  }

  /** Returns whether the bundle is to be fetched now. */
  take(trust: MeshTrust | undefined, now: number, bundle?: Uint8Array): boolean {
    const own = String(trust?.roots?.sequence);
    if (this.#asked.with === own && Math.abs(now - this.#asked.at) < QUIET_SECONDS) return false;
    const cross = bundle && this.#marks.size > 0 ? decodeBundle(bundle).crossCertificates.at(-1) : undefined;
    const differs =
      [...this.#reported.values()].some((sequence) => sequence !== own) ||
      (cross !== undefined && [...this.#marks.values()].some((mark) => mark !== crossMark(cross)));
    this.#marks.clear();
    this.#reported.clear();
    if (differs) this.#asked = { at: now, with: own };
    return differs;
  }
}

export function rootsPem(roots: readonly Uint8Array[]): string {
  return roots.map((root) => pem("CERTIFICATE", root)).join("");
}

/** Describes the root in force. `pin` is the value that `mesh status` prints, which a renewal does not change. */
export function currentRoot(bundle: Uint8Array): { fingerprint: Uint8Array; pin: Uint8Array; expires: string } {
  const { root, rootHistory } = decodeBundle(bundle);
  const all = rootHistory ? decodeRootHistory(rootHistory, root).certificates : [decodeX509Certificate(root, "root")];
  const current = all.at(-1) as X509Certificate;
  const first = all.find(({ key }) => equalBytes(key.bytes, current.key.bytes)) ?? current;
  return { fingerprint: sha256(current.encoded), pin: sha256(first.encoded), expires: when(current.notAfter) };
}
