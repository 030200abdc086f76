/** Opens sealed data of joint shards with the key of the fleet's owner (docs/protocol/joint-shards.md). */
import type { KeyObject } from "node:crypto";

import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { encapsulatedKey, hpkeOpen, hpkeOpenAgreed } from "../../base/runtime/hpke.js";
import { wipe } from "../../base/runtime/kdf.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { clockTime } from "../../base/statements/verifier-time.js";
import { checkTrustEnd } from "../../ca/core/certificate.js";
import { ShardError } from "../../shards/core/errors.js";
import type { JointEntry } from "../../shards/core/joint/entry.js";
import { type JointOrigin, type JointTrust, verifyJointEntry } from "../../shards/core/joint/verify-entry.js";
import { splitKeys } from "../../shards/keys/envelope.js";
import { envelopeContext } from "../../shards/keys/joint-key.js";
import { isX25519PublicKey } from "../../base/crypto/x25519.js";
import type { Pieces } from "../../shards/keys/pieces.js";
import type { OpenOptions } from "./fleet-opening.js";
import { type OpenedData, type Origin, expectLabel, openSealed, openWith } from "./sealed-data.js";

/** An X25519 key whose secret may be elsewhere, such as in custody. */
export interface OwnerKey {
  readonly publicKey: Uint8Array;
  /** Passes the shared secret with `peer` to `open`, and returns its result. */
  decrypt(
    peer: Uint8Array,
    open: (secret: Uint8Array) => Promise<Uint8Array | undefined>,
  ): Promise<Uint8Array | undefined>;
}

/** The mesh under which an origin is checked. */
export interface OriginTrust {
  /** From `nextBundle` of `swarmkeep/verify`. */
  readonly trust: JointTrust;
  readonly bls: SwarmSignatures;
  /** Seconds since 1970; by default this machine's time. */
  readonly now?: number;
  /** Whether the bundle was just fetched from a validator, so that data of a later generation counts as forged. */
  readonly isNewest?: boolean;
  /** Why the bundle proves no origin, such as its expiry. Its keys still show a signature to be false. */
  readonly reason?: string;
}

export interface OwnerOpenOptions extends OpenOptions {
  /** The verified mesh, or the reason why there is none. Without it, the origin is `unproven`. */
  readonly mesh?: OriginTrust | { readonly reason: string } | undefined;
}

/** The joint key under which data was sealed. */
export interface SealingKey extends Origin {
  readonly period: number;
  readonly turn: number;
  /** Start of the key's period, in seconds since 1970. A device that keeps its key can also seal after the period. */
  readonly from: number;
  /** End of that period. */
  readonly until: number;
}

/** The committee certified the key for this device. Revocations and invalidations are not checked. */
export interface ProvenOrigin extends SealingKey {
  readonly origin: "proven";
}

export interface ClaimedOrigin {
  /**
   * With `retired-keys`, a thief of earlier group keys may have made the data. With `unproven`, so may anybody who knows
   * the owner's public key.
   */
  readonly origin: Exclude<JointOrigin, "proven"> | "unproven";
  /** Why the origin is not `proven`. */
  readonly reason: string;
  /** The data's own statement of its origin. */
  readonly claimed: SealingKey;
}

export type OwnerOpenedData = Pick<OpenedData, "pieces"> & (ProvenOrigin | ClaimedOrigin);

/**
 * Opens data that a device sealed under joint shards, without the device, its registrar or a connection. With
 * `fleetId` or `device`, it fails unless `mesh` proves that origin.
 * @param key the owner's X25519 private key
 * @throws ShardError `not-sealed`, `other-key`, `other-origin`, `origin-unproven`, `origin-forged`; SwarmkeepError
 *   `expectation-missing`, `bad-time`
 * @example
 * ```ts
 * const mesh = { trust, bls: checks.bls };
 * const { origin, pieces } = await openWithOwnerKey(ownerKey, [sealedJointly], { fleetId: 1, mesh });
 * origin; // => "proven"
 * Buffer.concat(await Array.fromAsync(pieces)).toString(); // => "23.5 degrees"
 * await openWithOwnerKey(ownerKey, [sealedJointly], { fleetId: 1 }); // throws "origin-unproven"
 * ```
 */
export async function openWithOwnerKey(
  key: KeyObject | OwnerKey,
  sealed: Pieces,
  options: OwnerOpenOptions = {},
): Promise<OwnerOpenedData> {
  const isDemanded = options.fleetId !== undefined || options.device !== undefined;
  // Ignoring this field would open data of unproven origin for a program that has asked for a proof.
  if (!isDemanded && "requireOrigin" in options) {
    throw new SwarmkeepError("`requireOrigin` is not an option, and no fleet or device is expected", {
      kind: "usage",
      code: "expectation-missing",
      advice: "Give `fleetId` or `device` instead, which require a proven origin.",
    });
  }
  return openSealed(sealed, async (data) => {
    if (data.joint === undefined) {
      throw new ShardError("other-key", "the data was sealed under a registrar's shards, which no owner's key opens");
    }
    const { entry, signed } = data.joint;
    const { fleetId, device, version, period, turn, from, until } = entry;
    const claimed = { fleetId, device, version, period, turn, from, until };
    // These checks come first, since a key in custody has a quota and may need approvals.
    expectLabel(claimed, options);
    const doubt = doubtOf(signed, entry, options.mesh);
    if (isDemanded && doubt !== undefined) {
      throw new ShardError("origin-unproven", `the data's origin is not proven: ${doubt.reason}`, doubt);
    }
    const both = await openEnvelope(key, entry);
    if (both === undefined) {
      const message = `the data names version ${version} of fleet ${fleetId}, and was sealed for another owner's key, or modified`;
      throw new ShardError("other-key", message, { claimed });
    }
    const keys = splitKeys(both);
    wipe(both);
    const { pieces } = openWith(data, options, [{ fleetId, device, version, keys }]);
    return doubt === undefined ? { pieces, ...claimed, origin: "proven" } : { pieces, ...doubt, claimed };
  });
}

/** Returns undefined if the origin is proven. @throws ShardError `origin-forged` if the mesh disproves it */
function doubtOf(
  signed: Uint8Array,
  { generation, fleetId, device, version }: JointEntry,
  mesh: OwnerOpenOptions["mesh"],
): Omit<ClaimedOrigin, "claimed"> | undefined {
  if (!mesh || !("trust" in mesh)) return { origin: "unproven", reason: mesh?.reason ?? "no trust bundle was given" };
  try {
    const now = clockTime(mesh.now);
    const { origin } = verifyJointEntry(signed, mesh.trust, now, mesh.bls);
    if (mesh.reason !== undefined) return { origin: "unproven", reason: mesh.reason };
    checkTrustEnd(mesh.trust, now);
    if (origin === "proven") return undefined;
    return { origin, reason: `the key was certified by the retired group keys of generation ${generation}` };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    const isNeverUsed = generation === 0 || (error.code === "generation-unknown" && mesh.isNewest === true);
    if (error.code !== "bad-signature" && !isNeverUsed) return { origin: "unproven", reason: error.message };
    const claimed = { fleetId, device, version };
    throw new ShardError("origin-forged", `the data is forged or modified: ${error.message}`, { claimed });
  }
}

async function openEnvelope(key: KeyObject | OwnerKey, entry: JointEntry): Promise<Uint8Array | undefined> {
  const { envelope } = entry;
  const [peer, context] = [encapsulatedKey(envelope), envelopeContext(entry)];
  if (!isX25519PublicKey(peer)) return undefined;
  if ("decrypt" in key) {
    return key.decrypt(peer, (secret) => hpkeOpenAgreed({ secret, publicKey: key.publicKey }, envelope, context));
  }
  if (key.type !== "private" || key.asymmetricKeyType !== "x25519") {
    throw new ShardError("other-key", "the owner's key must be a private KeyObject of X25519", {}, { kind: "usage" });
  }
  return hpkeOpen(key, envelope, context);
}
