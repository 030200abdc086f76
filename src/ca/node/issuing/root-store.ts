/**
 * A validator's root history: the history that follows from the finalised ledger, and the newest one that the committee
 * has signed.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import type { Projection } from "../../../ledger/projection.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { type RootedMesh, groupKeysOf, lastingSeparator, rootsOf } from "../../client/roots/ledger-roots.js";
import { crossCertificateOf, crossCertificatesBy } from "../../client/roots/ledger-certificates.js";
import { MAXIMUM_GENERATIONS } from "../../core/bundle.js";
import {
  type KnownRoots,
  LISTED_RENEWALS,
  decodeRootHistory,
  encodeHistoryBody,
  encodeRootHistory,
  historyToSign,
  type RootHistoryFields,
} from "../../core/roots/root-history.js";
import type { CompanyChain } from "../../core/company/company-chain.js";
import type { ServedHistory } from "../../core/company/company-history.js";
import { overlapFor } from "../../client/roots/ledger-overlap.js";
import { singleFile } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import type { KnownAuthority } from "./authority.js";
import { issuerToSend } from "../../core/roots/overlap.js";

const ONLY_KEY = "newest";

export class RootStore {
  readonly store: RecordStore<KnownRoots>;
  readonly first: X509Certificate;
  /** The store of the company chain; set once the validator has opened the root's documents. */
  company: { current(): CompanyChain | undefined } | undefined;
  /** Set with `company`. */
  companyHistory: (() => ServedHistory) | undefined;
  readonly #projection: Projection;
  readonly #mesh: RootedMesh;

  private constructor(path: string, projection: Projection, mesh: RootedMesh) {
    this.#projection = projection;
    this.#mesh = mesh;
    this.first = decodeX509Certificate(mesh.rootCertificate, "root");
    this.store = new RecordStore(
      {
        name: "root-history",
        decode: (encoded) => decodeRootHistory(encoded, mesh.rootCertificate),
        check: (history) => this.#check(history),
        keyOf: () => ONLY_KEY,
        precedenceOf: ({ generation, sequence }) => [generation, sequence],
      },
      singleFile(path),
    );
  }

  /** Opens the store and loads its records from disk. @throws SwarmkeepError `record-damaged` */
  static async open(path: string, projection: Projection, mesh: RootedMesh): Promise<RootStore> {
    const opened = new RootStore(path, projection, mesh);
    await opened.store.load();
    return opened;
  }

  /** The newest signed root history; undefined until the committee has signed a change of the root. */
  get signed(): KnownRoots | undefined {
    return this.store.find(ONLY_KEY)?.record;
  }

  /**
   * The roots on the finalised ledger. The committee signs a matching history together with the next revocation head.
   */
  get onLedger() {
    return rootsOf(this.#projection, this.#mesh);
  }

  /** The cross-certificate in service, if the root has ever certified the same keys twice, as it does for new names. */
  get repeatedCross(): Uint8Array | undefined {
    const isRepeated = [...this.#projection.certifications.values()].some(({ length }) => length > 1);
    return isRepeated ? crossCertificateOf(this.#projection)?.encoded : undefined;
  }

  /** Returns the cross-certificates by a root's key, by ascending generation. */
  certifiedBy(root: X509Certificate): Map<number, X509Certificate> {
    return crossCertificatesBy(this.#projection, root);
  }

  /** Returns the cross-certificate by the rule of `issuerToSend`. It follows the ledger at once, so that an overlap has no gap. */
  crossFor(usedUntil: number, { crossCertificate, facts }: KnownAuthority): Uint8Array {
    if (usedUntil > this.onLedger.overlapUntil) return crossCertificate;
    const overlap = overlapFor(this.#projection, crossCertificateOf(this.#projection, facts.generation));
    return issuerToSend(crossCertificate, overlap, usedUntil);
  }

  /**
   * Returns the root history's bytes for this generation's group key to sign; undefined until the root has been renewed
   * or replaced and has certified that generation.
   */
  toSign(generation: number): Uint8Array | undefined {
    const body = this.#wanted(generation);
    return body && historyToSign(body, this.first.encoded, lastingSeparator(this.#mesh));
  }

  isSigned(generation: number): boolean {
    const body = this.#wanted(generation);
    return body === undefined || (this.signed !== undefined && equalBytes(this.signed.body, body));
  }

  /** Stores the committee's signature over `toSign`. @throws Refusal */
  async take(generation: number, signature: Uint8Array): Promise<void> {
    const body = this.#wanted(generation);
    if (body !== undefined) await this.store.put([encodeRootHistory(body, signature)]);
  }

  #wanted(generation: number): Uint8Array | undefined {
    const fields = this.#fields(generation);
    return fields && encodeHistoryBody(fields);
  }

  #fields(generation: number): RootHistoryFields | undefined {
    const { steps, current, overlapUntil, changes } = this.onLedger;
    if (steps.length === 0) return undefined;
    const certified = this.certifiedBy(current);
    const cross = certified.get(generation);
    if (cross === undefined) return undefined;
    const renewals = steps.filter(({ signature }) => signature === null).slice(-LISTED_RENEWALS);
    const earlier = Array.from({ length: Math.min(...certified.keys()) }, (_, before) => before)
      .slice(-MAXIMUM_GENERATIONS)
      .flatMap((before) => {
        const keys = groupKeysOf(this.#projection, before);
        return keys === undefined ? [] : [{ generation: before, ...keys }];
      });
    return {
      generation,
      sequence: changes + [...this.#projection.certifications.values()].flat().length,
      steps: steps.filter((step) => step.signature !== null || renewals.includes(step)),
      earlier,
      overlapUntil,
      formerCross: overlapFor(this.#projection, cross)?.certificates[0]?.encoded ?? null,
    };
  }

  /** Accepts only what this validator would sign itself, so that stolen shares cannot plant a history. */
  #check({ generation, body, signature }: KnownRoots): void {
    const [wanted, keys] = [this.#wanted(generation), groupKeysOf(this.#projection, generation)];
    const message = historyToSign(body, this.first.encoded, lastingSeparator(this.#mesh));
    if (wanted && keys && equalBytes(wanted, body) && nativeSignatures.verifyEd25519(keys.ed25519, message, signature))
      return;
    throw new Refusal("root-forged", "the root history is not the committee's for this validator's finalised block");
  }
}
