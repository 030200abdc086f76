/** The root certificates that a gateway trusts. It follows replacements of its initial root, and never rolls back. */
import { equalBytes } from "../base/crypto/bytes.js";
import { nobleBls } from "../base/crypto/bls.js";
import { type X509Certificate, decodeX509Certificate } from "../base/encoding/x509/x509.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { fingerprintOf } from "../base/runtime/mesh-file.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { expectRootSuccession, expectSuccession } from "../ca/client/bundle-rules.js";
import { rootFileDamaged } from "../ca/client/roots/root-mark-file.js";
import { type MeshTrust, verifyBundle } from "../ca/core/bundle.js";
import type { ChainTrust } from "../ca/core/issuer/chain.js";
import { trustedRoots } from "../ca/core/roots/root-history.js";
import { hasSameKey } from "../ca/core/roots/root-steps.js";

export class GatewayRoots implements ChainTrust {
  readonly meshId: Uint8Array;
  readonly #first: Uint8Array;
  readonly #path: string;
  readonly #clock: Clock;
  readonly #adopting = new WorkQueue();
  #trust: MeshTrust | undefined;

  private constructor({ meshId, rootCertificate }: ChainTrust, path: string, clock: Clock) {
    [this.meshId, this.#first, this.#path, this.#clock] = [meshId, rootCertificate, path, clock];
  }

  /**
   * @param path file of the first bundle, or of the last that changed the root.
   * @throws SwarmkeepError `root-file-damaged`
   */
  static async open(first: ChainTrust, path: string, clock = systemClock): Promise<GatewayRoots> {
    const [roots, stored] = [new GatewayRoots(first, path, clock), await readIfPresent(path)];
    try {
      roots.#trust = stored && roots.#verify(stored, undefined);
    } catch (cause) {
      throw rootFileDamaged(path, cause);
    }
    return roots;
  }

  /**
   * Whether a trust bundle is stored. Until then the gateway knows no group keys, and cannot require the committee's
   * signature on a new root: the root key alone could designate one.
   */
  get hasBundle(): boolean {
    return this.#trust !== undefined;
  }

  get rootCertificate(): Uint8Array {
    return this.trusted[0] as Uint8Array;
  }

  /** The root in force, and the previous one during an overlap. */
  get trusted(): readonly Uint8Array[] {
    return this.#trust?.roots ? trustedRoots(this.#trust.roots, seconds(this.#clock)) : [this.#first];
  }

  /** Returns the earliest certificate for a root's key, since devices have pinned that certificate's fingerprint. */
  pinnedFor(root: Uint8Array): Uint8Array {
    const isOfKey = (one: X509Certificate): boolean => hasSameKey(one, decodeX509Certificate(root, "root"));
    return this.#trust?.roots?.certificates.find(isOfKey)?.encoded ?? root;
  }

  /** Verifies and adopts a bundle from an untrusted source. @returns whether the root changed @throws Refusal */
  adopt(bundle: Uint8Array): Promise<boolean> {
    return this.#adopting.run(async () => {
      const trust = this.#verify(bundle, seconds(this.#clock));
      const root = trust.roots?.certificates.at(-1);
      const isChanged = root !== undefined && !equalBytes(root.encoded, this.rootCertificate);
      if (this.#trust !== undefined) {
        if (!isChanged) return false;
        expectSuccession(trust, this.#trust);
        expectRootSuccession(trust, this.#trust);
      }
      await writeAtomically(this.#path, bundle);
      this.#trust = trust;
      return isChanged;
    });
  }

  #verify(bundle: Uint8Array, now: number | undefined): MeshTrust {
    const pins = {
      rootFingerprint: fingerprintOf(this.#first),
      meshId: this.meshId,
      minimumRoot: this.#trust?.rootMark,
      now,
    };
    return verifyBundle(bundle, pins, { bls: nobleBls, device: nativeSignatures });
  }
}
