/** Sets up a device from a join token. */
import { decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { joinWith } from "./join-steps.js";
import type { JoinOptions, JoinResult } from "./join-types.js";

/**
 * Creates a device's folder and key, and enrols it with its token from `swarmkeep fleet add`. A repeated call changes
 * nothing. With a reissued token, the device keeps its key and accepts the token's group keys, also after a recovery.
 * The options `evidence` and `tpm` are stored with the certificate.
 * @throws SwarmkeepError `bad-join-token`, `join-token-cut`, `join-token-expired`, `join-token-used`,
 *   `join-token-cancelled`, `join-token-foreign`, `join-token-outdated`, `wrong-device-key`, `key-not-in-tpm`,
 *   `evidence-option-missing`, and those of an enrolment
 * @example
 * ```ts
 * (await joinDevice(folder, passphrase, token)).serialNumber; // => "SN-1"
 * // At the next start:
 * (await joinDevice(folder, passphrase, token)).isChanged; // => false
 * ```
 */
export async function joinDevice(
  path: string,
  passphrase: string,
  token: string,
  options: JoinOptions = {},
): Promise<JoinResult> {
  return joinWith(path, decodeJoinToken(token), { ...options, passphrase: async () => passphrase });
}
