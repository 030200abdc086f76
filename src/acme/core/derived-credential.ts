/** Credentials of the form `derived`, which registrars of version 0.2.0 made. They have no binding key. */
import { sha256 } from "@noble/hashes/sha2.js";

import { TAG } from "../../base/statements/tags.js";
import { tagged } from "./credential.js";

/** The MAC key of a `derived` credential. */
export function derivedSecret(credential: Uint8Array): Uint8Array {
  return sha256(tagged(TAG.acmeCredential, credential));
}

/**
 * Returns whether an external account binding is valid for a `derived` credential.
 * @param isSignedWith verifies the binding's MAC
 * @param bindingKeyOf verifies the credential
 */
export function isDerivedBinding(
  credential: Uint8Array,
  isSignedWith: (secret: Uint8Array) => boolean,
  bindingKeyOf: (credential: Uint8Array) => Uint8Array | undefined,
): boolean {
  // Reject a `bound` credential that comes without its capsule. Its MAC key would be derived from the credential alone,
  // which anybody can copy from an account URL.
  return isSignedWith(derivedSecret(credential)) && bindingKeyOf(credential) === undefined;
}
