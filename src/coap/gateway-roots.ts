/** The trust bundle of a gateway, and the root certificates that follow from it. */
import { equalBytes } from "../base/crypto/bytes.js";
import { nobleBls } from "../base/crypto/bls.js";
import { type X509Certificate, decodeX509Certificate } from "../base/encoding/x509/x509.js";
import { writeAtomically } from "../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { fingerprintOf } from "../base/runtime/mesh-file.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { readBundleFile } from "../ca/client/bundle-file.js";
import type { DeliveredTrust } from "../ca/client/provisioning/delivered-trust.js";
import type { MeshTrust } from "../ca/core/bundle.js";
import type { ChainTrust } from "../ca/core/roots/document-kinds.js";
import { type TrustedBundle, nextBundle } from "../ca/core/next-bundle.js";
import { trustedRoots } from "../ca/core/roots/root-history.js";
import { hasSameKey } from "../ca/core/roots/root-steps.js";
import { isInTransition } from "../committee/core/succession.js";

/** Name of the file with the last bundle, in a gateway's folder. */
export const GATEWAY_BUNDLE = "bundle.cbor";
const CHECKS = { bls: nobleBls, device: nativeSignatures };

type Delivery = ChainTrust & DeliveredTrust & { readonly laterRoot?: Uint8Array | undefined };

export class GatewayRoots implements ChainTrust {
  readonly meshId: Uint8Array;
  readonly #delivery: Delivery;
  readonly #path: string;
  readonly #clock: Clock;
  readonly #adopting = new WorkQueue();
  #last: TrustedBundle | undefined;

  private constructor(delivery: Delivery, path: string, clock: Clock) {
    [this.meshId, this.#delivery, this.#path, this.#clock] = [delivery.meshId, delivery, path, clock];
  }

  /**
   * @param path file of the last bundle
   * @throws SwarmkeepError `root-file-damaged`
   */
  static async open(delivery: Delivery, path: string, clock = systemClock): Promise<GatewayRoots> {
    const roots = new GatewayRoots(delivery, path, clock);
    roots.#last = await readBundleFile(path, CHECKS, fingerprintOf(delivery.rootCertificate));
    return roots;
  }

  /** The content of the last bundle; undefined before the first. */
  get trust(): MeshTrust | undefined {
    return this.#last?.trust;
  }

  get rootCertificate(): Uint8Array {
    return this.trusted[0] as Uint8Array;
  }

  /** The root in force, and the previous one during an overlap. */
  get trusted(): readonly Uint8Array[] {
    return this.trust?.roots ? trustedRoots(this.trust.roots, seconds(this.#clock)) : [this.#delivery.rootCertificate];
  }

  /**
   * Whether certificates under this Ed25519 group key may be passed on: devices can check only the root's signature on
   * it. A gateway whose delivery names no group keys knows none before its first bundle.
   */
  acceptsKey(ed25519: Uint8Array): boolean {
    const known = this.trust ?? this.#delivery.groupKeys;
    if (known === undefined || equalBytes(known.keys.ed25519, ed25519)) return true;
    const { former } = known;
    return (
      former !== undefined && isInTransition(former, seconds(this.#clock)) && equalBytes(former.keys.ed25519, ed25519)
    );
  }

  /** Returns the earliest certificate for a root's key, since devices have pinned that certificate's fingerprint. */
  pinnedFor(root: Uint8Array): Uint8Array {
    const isOfKey = (one: X509Certificate): boolean => hasSameKey(one, decodeX509Certificate(root, "root"));
    return this.trust?.roots?.certificates.find(isOfKey)?.encoded ?? root;
  }

  /**
   * Stores a bundle from an untrusted source if `nextBundle` prefers it.
   * @param recovered fingerprint by which the gateway's owner confirms a recovery
   * @returns whether the root changed
   * @throws Refusal
   */
  adopt(offered: Uint8Array, recovered?: Uint8Array): Promise<boolean> {
    return this.#adopting.run(async () => {
      const { meshId, rootCertificate, laterRoot, registry, revocationList, groupKeys } = this.#delivery;
      const delivered = { meshId, laterRoot, registry, revocationList, groupKeys };
      const pins = { ...delivered, rootFingerprint: fingerprintOf(rootCertificate), now: seconds(this.#clock) };
      const [before, next] = [this.rootCertificate, nextBundle(this.#last, offered, { ...pins, recovered }, CHECKS)];
      if (next.isNew) await writeAtomically(this.#path, next.bundle);
      this.#last = next;
      return !equalBytes(before, this.rootCertificate);
    });
  }
}
