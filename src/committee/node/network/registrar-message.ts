/**
 * Verifies messages of registrars: they must be signed by the account that manages the fleet now, and contain only
 * devices of that fleet.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { Signature, recoverAddress } from "ethers";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import type { Projection } from "../../../ledger/projection.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { canonicalSignature } from "./stored-signature.js";

/** A message about some devices of one fleet, signed as an EIP-712 digest. */
export interface RegistrarMessage {
  readonly fleetId: number;
  readonly digest: Uint8Array;
  /** For a message without `issued`: its digest in a fleet whose registrar last changed at this time. */
  readonly digestSince?: ((since: number) => Uint8Array) | undefined;
  /** 65 bytes: r, s, v. */
  readonly signature: Uint8Array;
  /** The signed time of a message that replaces earlier ones, in seconds since 1970. */
  readonly issued?: number;
  /** Entries for devices. */
  readonly devices: readonly { readonly index: number }[];
}

/**
 * Checks that the fleet's current registrar has signed a message, and that its devices belong to that fleet.
 * @param what the message's content, for errors
 * @throws SwarmkeepError `not-registrar`, `unknown-device`, `bad-signature`
 */
export function expectOfRegistrar(projection: Projection, message: RegistrarMessage, what: string): void {
  const { fleetId, signature, issued, devices } = message;
  const digest = digestAt(message, message.digestSince && projection.registrarSince.get(BigInt(fleetId)));
  const fleet = projection.fleets.get(BigInt(fleetId));
  if (fleet === undefined || fleet.registrar.toLowerCase() !== recover(digest, signature)) {
    throw refused(
      "not-registrar",
      `the ${what} of fleet ${fleetId} are not signed by its registrar`,
      "Check the account.",
    );
  }
  if (issued !== undefined && predatesRegistrar(projection, fleetId, issued)) {
    throw refused(
      "not-registrar",
      `the ${what} of fleet ${fleetId} were signed at ${when(issued)}, before the fleet's last change of registrar`,
      "Check the clock of the registrar's machine, and sign them again in a minute.",
    );
  }
  for (const { index } of devices) {
    if (projection.batchOf(BigInt(index))?.fleetId !== BigInt(fleetId)) {
      throw refused(
        "unknown-device",
        `device ${index} does not belong to fleet ${fleetId}`,
        "Register the batch first.",
        { index },
      );
    }
  }
}

function digestAt(
  { digest, digestSince }: Pick<RegistrarMessage, "digest" | "digestSince">,
  since: number | undefined,
): Uint8Array {
  return since === undefined || digestSince === undefined ? digest : digestSince(since);
}

type Registrars = Pick<Projection, "fleets" | "registrarSince">;

/**
 * Whether a message is from before the fleet's last change of registrar. If a fleet returns to an account, members may
 * no longer have that account's newest message, so any that it had replaced could otherwise be installed again.
 */
function predatesRegistrar({ registrarSince }: Registrars, fleetId: number, issued: number): boolean {
  return issued + CLOCK_SKEW_SECONDS < (registrarSince.get(BigInt(fleetId)) ?? 0);
}

/** Returns whether a previously accepted message is still authorised. */
export type SignerCheck = (projection: Registrars) => boolean;

/**
 * Returns a check that a stored message's signer is still the fleet's registrar. The check fails once the grant is
 * cancelled or the fleet is transferred, because the message may have been signed with a stolen key. The signer is
 * recovered lazily, since many messages are loaded at startup.
 */
export function signerCheck(message: Omit<RegistrarMessage, "devices">): SignerCheck {
  const { fleetId, digest, digestSince, signature, issued } = message;
  // A copy, since the message may be erased after use.
  const kept = Uint8Array.from(signature);
  let known: { readonly since: number | undefined; readonly signer: string } | undefined;
  return (projection) => {
    if (issued !== undefined && predatesRegistrar(projection, fleetId, issued)) return false;
    const registrar = projection.fleets.get(BigInt(fleetId))?.registrar.toLowerCase();
    // Nothing is issued in a fleet that this validator has not read yet, so its messages need not be dropped.
    if (registrar === undefined) return true;
    const since = digestSince && projection.registrarSince.get(BigInt(fleetId));
    if (known === undefined || known.since !== since)
      known = { since, signer: recover(digestAt({ digest, digestSince }, since), canonicalSignature(kept)) };
    return registrar === known.signer;
  };
}

/**
 * Returns whether a signature is in its one accepted encoding. Anybody can derive other encodings: v as 0, 1 or as in
 * EIP-155, the 64 bytes of EIP-2098, and n - s.
 */
function isCanonical(signature: Uint8Array): boolean {
  const parsed = Signature.from(toHex0x(signature));
  return parsed.isValid() && parsed.serialized === toHex0x(signature);
}

/** Cache of recovered signers. Recovery takes milliseconds, and ACME clients resend their credential every time. */
const signers = new BoundedMap<string, string>(4_096);

/**
 * Returns the account that signed a digest of 32 bytes, in lower case. Only one encoding of a signature is accepted, so that
 * nobody but the signer can make a second message with the same content.
 * @param signature 65 bytes: r, s in the lower half, and v as 27 or 28
 * @throws SwarmkeepError `bad-signature`
 */
export function recover(digest: Uint8Array, signature: Uint8Array): string {
  try {
    const signer = (): string => {
      if (!isCanonical(signature)) throw new RangeError("the signature is not in its canonical encoding");
      return recoverAddress(digest, toHex0x(signature)).toLowerCase();
    };
    return signers.remember(bytesToHex(digest) + bytesToHex(signature), signer);
  } catch (cause) {
    throw new SwarmkeepError("the signature is not a valid signature of an account", {
      kind: "refused",
      code: "bad-signature",
      advice: "Sign the EIP-712 digest with the registrar's account; s in the lower half, v 27 or 28.",
      cause,
    });
  }
}
