/**
 * The committee's signatures of passing attestation records (docs/protocol/attestation.md, section 4). Only the device
 * can combine one, and returns it to the members. With it, a single honest signer can prove to the others that a quorum
 * has appraised the evidence, although dishonest signers no longer report the record.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { Bls } from "../../base/crypto/bls.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import {
  ATTESTATION_REASON,
  decodeAttestationRecord,
  encodeAttestationRecord,
  authenticRecord,
} from "../../ca/core/attestation-record.js";
import { type MeshContext, type SigningStatus, committeeTrust, notInOffice } from "../../committee/node/published.js";
import { RELEASES, releaseOf } from "../../ledger/release.js";
import type { LedgerSource } from "../../ledger/source.js";
import { PENDING_ROOM, type PendingRecords } from "./pending-records.js";
import { hashLeaf } from "./record-summary.js";

export interface RecordSignaturesOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly pending: PendingRecords;
  readonly source: Pick<LedgerSource, "endpoint">;
  readonly bls: Bls;
  readonly clock: Clock;
}

export class RecordSignatures {
  readonly #options: RecordSignaturesOptions;
  /** The leaves of records whose signatures other members have reported, and that have been verified. */
  readonly #verified = new BoundedMap<string, true>(2 * PENDING_ROOM);
  #known: { readonly anchor: string; readonly areRequired: boolean } | undefined;

  constructor(options: RecordSignaturesOptions) {
    this.#options = options;
  }

  /**
   * Whether a passing record needs a signature or t reports. The release of the contracts decides, so that all members
   * apply the same rule, whatever any of them claims.
   * @throws LedgerError
   */
  async areRequired(): Promise<boolean> {
    const { context, source } = this.#options;
    const { anchor } = context.addresses;
    if (this.#known?.anchor === anchor) return this.#known.areRequired;
    const areRequired = RELEASES[await releaseOf(anchor, source.endpoint.provider)].provesPasses;
    this.#known = { anchor, areRequired };
    return areRequired;
  }

  /**
   * Stores the signature of a passing record that this member has pending. Ignores other records, since anybody to whom
   * a device has shown one could have it logged again.
   * @param beforeVerifying may throw, to limit the rate of signature checks
   * @throws Refusal as `authenticRecord`; SwarmkeepError `not-in-office`; LedgerError; those of the journal
   */
  async take(encoded: Uint8Array, beforeVerifying?: (index: number) => void): Promise<void> {
    const { pending } = this.#options;
    const { payload, signature, reason, index } = decodeAttestationRecord(encoded);
    const leaf = hashLeaf(payload);
    if (reason !== ATTESTATION_REASON.accepted || !pending.has(leaf) || pending.hasSignature(leaf)) return;
    if (!(await this.areRequired())) return;
    beforeVerifying?.(index);
    this.#verify(encoded);
    await pending.addSignature(leaf, signature);
  }

  /** Whether a valid signature of the record is known already. */
  has(leaf: string): boolean {
    return this.#options.pending.hasSignature(leaf) || this.#verified.has(leaf);
  }

  /**
   * Verifies a signature that another member has reported, and remembers a valid one.
   * @throws SwarmkeepError `not-in-office`
   */
  check(payload: Uint8Array, signature: Uint8Array): "valid" | "forged" | "outdated" {
    try {
      this.#verify(encodeAttestationRecord(payload, signature));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return error.code === "bad-signature" ? "forged" : "outdated";
    }
    this.#verified.set(hashLeaf(payload), true);
    return "valid";
  }

  #verify(encoded: Uint8Array): void {
    const { context, signingStatus, bls, clock } = this.#options;
    const { committee, projection } = signingStatus;
    if (committee === undefined) throw notInOffice();
    const now = Math.max(seconds(clock), signingStatus.finalised?.timestamp ?? 0);
    authenticRecord(encoded, committeeTrust(context, { committee, projection }, now), now, bls);
  }
}
