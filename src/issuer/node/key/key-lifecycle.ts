/**
 * Decides from the ledger and the issuer chain which issuer records are still in use ("alive"), and which key shares
 * must be erased (docs/protocol/issuer.md, section 3). An issuer record is the committee's signed description of one
 * sharing of a P-256 key.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Bls } from "../../../base/crypto/bls.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Logger } from "../../../base/runtime/log.js";
import { type ErasingOptions, erasureTime } from "../../../base/runtime/witnessed-time.js";
import type { SigningStatus } from "../../../committee/node/published.js";
import type { CertifiedIssuer, IssuerChain } from "../../core/chain.js";
import {
  type IssuerRecord,
  type SignedIssuerRecord,
  publicKeyOfRecord,
  verifyIssuerRecord,
} from "../../core/record.js";
import { keyPending, wrongOrder } from "./errors.js";
import type { HeldShare, KeyFiles } from "./key-files.js";
import type { IssuerEpochs } from "./terms.js";

export interface KeyLifecycleOptions extends ErasingOptions {
  readonly files: KeyFiles;
  readonly terms: IssuerEpochs;
  readonly chain: () => Pick<IssuerChain, "lastNumber" | "wanted" | "issuers"> & Partial<Pick<IssuerChain, "rootCrl">>;
  readonly signingStatus: SigningStatus;
  readonly externalAad: Uint8Array;
  readonly nowSeconds: () => number;
  readonly bls: Bls;
  readonly log: Logger;
}

/** Records of one epoch to try for a handover. Each has f + 1 honest holders, but some of those may be offline. */
const RECORDS_OF_EPOCH = 3;

/** Whether a certificate is for the key of a record. */
export function certifies({ number, generation, certificate }: CertifiedIssuer, record: IssuerRecord): boolean {
  const point = publicKeyOfRecord(record);
  const compressed = Uint8Array.of(2 + ((point[64] as number) & 1), ...point.subarray(1, 33));
  return number === record.number && generation === record.generation && equalBytes(certificate.key.bytes, compressed);
}

export class KeyLifecycle {
  readonly #options: KeyLifecycleOptions;

  constructor(options: KeyLifecycleOptions) {
    this.#options = options;
  }

  get #ledgerTime(): number {
    return this.#options.signingStatus.finalised?.timestamp ?? 0;
  }

  get #laterTime(): number {
    return Math.max(this.#options.nowSeconds(), this.#ledgerTime);
  }

  /** Returns the certificates that have not expired, by default by the ledger's time. */
  certified(time = this.#ledgerTime): CertifiedIssuer[] {
    return this.#options.chain().issuers.filter(({ certificate }) => time <= certificate.notAfter);
  }

  /** Returns the issuer numbers whose key the committee in office has to hold, ascending. */
  numbers(): number[] {
    const { terms, chain } = this.#options;
    if (terms.isOpenAdmission) return [];
    const { wanted } = chain();
    const certified = this.certified().filter(({ generation }) => generation === terms.current?.generation);
    return [
      ...certified.map(({ number }) => number),
      ...(wanted !== undefined && this.isWanted(wanted) ? [wanted] : []),
    ];
  }

  /** Whether the chain asks for a key with this number, and has certified none. */
  isWanted(number: number): boolean {
    const { wanted, issuers } = this.#options.chain();
    return wanted === number && !issuers.some((issuer) => issuer.number === number);
  }

  /** Whether a record belongs to a certified key, or to a key that may still be certified. */
  isAlive(record: IssuerRecord, time = this.#ledgerTime): boolean {
    const { terms } = this.#options;
    if (terms.isOpenAdmission || record.generation !== terms.current?.generation) return false;
    return this.isWanted(record.number) || this.certified(time).some((issuer) => certifies(issuer, record));
  }

  /** Returns the signed records of a number that are alive, the newest first. */
  records(number: number): SignedIssuerRecord[] {
    return this.#options.files.records().filter((record) => record.number === number && this.isAlive(record));
  }

  /**
   * Returns the records from which a handover may start. Only a few are taken from each epoch, so that a member that
   * starts many resharings cannot displace the records of earlier epochs.
   */
  sources(number: number): SignedIssuerRecord[] {
    return this.records(number).filter(({ epoch }, index, all) => all[index - RECORDS_OF_EPOCH]?.epoch !== epoch);
  }

  /** Returns the current committee's key records for which this member holds a share. */
  held(number: number): SignedIssuerRecord[] {
    const { files, terms } = this.#options;
    return this.records(number).filter(
      (record) => record.epoch === terms.current?.epoch && files.shareOf(record) !== undefined,
    );
  }

  /** Whether a signed record of the number is known whose holders may still have their shares. @throws LedgerError */
  async hasKey(number: number): Promise<boolean> {
    const [newest] = this.records(number);
    return newest !== undefined && !(await this.isOverdue(newest));
  }

  /** Whether seven days have passed since the record's term ended, by the clock or by the ledger. @throws LedgerError */
  async isOverdue({ epoch }: IssuerRecord, time = this.#laterTime): Promise<boolean> {
    return time >= (await this.#options.terms.deadlineOf(epoch));
  }

  /**
   * Verifies a record from any source, and stores it.
   * @throws SwarmkeepError `issuer-order` unless it is alive, `issuer-key-pending`; those of `verifyIssuerRecord`
   */
  async take(record: SignedIssuerRecord): Promise<void> {
    const { files, terms, signingStatus, externalAad, bls } = this.#options;
    const { committee } = signingStatus;
    if (!this.isAlive(record)) throw wrongOrder(`the record is not of a current key of issuer ${record.number}`);
    if (files.isSigned(record)) return;
    if (committee === undefined || terms.of(record.epoch) === undefined)
      throw keyPending(`committee of epoch ${record.epoch} yet`);
    verifyIssuerRecord(record, { ...committee, externalAad }, bls);
    if (!this.#isOver(record, this.#settledEpochs())) await files.storeRecord(record);
  }

  /** Erases the shares that no committee needs any more, and then their records. @throws LedgerError, and errors of files */
  async erase(): Promise<void> {
    const { files, log } = this.#options;
    const settled = this.#settledEpochs();
    const erase = async (share: HeldShare): Promise<void> => {
      await files.eraseShare(share);
      log.info({ number: share.record.number, epoch: share.record.epoch }, "share of the P-256 issuer's key erased");
    };
    for (const share of files.shares()) if (this.#isOver(share.record, settled)) await erase(share);
    for (const record of files.records()) if (this.#isOver(record, settled)) await files.forgetRecord(record);
    // Overdue shares are erased last, because reading their deadline from the ledger can be slow or fail.
    const time = erasureTime(this.#options, this.#laterTime);
    for (const share of files.shares()) if (await this.isOverdue(share.record, time)) await erase(share);
  }

  /**
   * Whether a record's key must be kept. Ledger time alone never erases a key, because a local blockchain follows this
   * machine's clock, which may be wrong.
   */
  #isKept(record: IssuerRecord): boolean {
    return this.isAlive(record, erasureTime(this.#options, this.#ledgerTime)) || this.#mayBeDroppedEarly(record);
  }

  /**
   * Whether the issuer may be missing from the chain only because the root's clock was ahead: a renewal omits issuers
   * that appear expired. This does not apply after a recent revocation, which is deliberate.
   */
  #mayBeDroppedEarly({ number }: IssuerRecord): boolean {
    const { issuers, rootCrl } = this.#options.chain();
    const isUnwitnessed = (time: number): boolean => erasureTime(this.#options, time) < time;
    return (
      issuers.every((issuer) => issuer.number > number) &&
      issuers.some(({ certificate }) => isUnwitnessed(certificate.notBefore)) &&
      !rootCrl?.entries.some(({ revoked }) => isUnwitnessed(revoked))
    );
  }

  /** Whether a record is known to be obsolete. Returns false if the ledger or issuer chain lags behind the record. */
  #isOver(record: IssuerRecord, settled: ReadonlyMap<string, number>): boolean {
    const { terms, chain } = this.#options;
    const generation = terms.current?.generation ?? 0;
    if (record.generation !== generation) return record.generation < generation;
    if (record.number > chain().lastNumber) return false;
    return !this.#isKept(record) || record.epoch < (settled.get(keyName(record)) ?? 0);
  }

  /** Returns for each key the latest epoch with a signed record whose committee is past its probation. */
  #settledEpochs(): Map<string, number> {
    const { files, terms } = this.#options;
    const settled = files.records().filter((record) => this.#isKept(record) && terms.isSettled(record.epoch));
    return new Map(settled.toReversed().map((record) => [keyName(record), record.epoch]));
  }
}

function keyName(record: IssuerRecord): string {
  return `${record.number} ${bytesToHex(publicKeyOfRecord(record))}`;
}
