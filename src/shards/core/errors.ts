/** Errors of shards, their maps, and keys rebuilt from them. */
import { SwarmkeepError } from "../../base/statements/errors.js";

/**
 * - `shard-damaged`: a shard does not match its hash in the map, or cannot be opened.
 * - `too-few-shards`: fewer valid shards were found than the threshold.
 * - `map-mismatch`: an entry is not under the map's root, or a map belongs to another mesh, fleet, device or version.
 * - `map-ended`, `map-pending`, `map-invalid`: the map is not valid at this time, or was invalidated.
 * - `not-sealed`: a message cannot be opened under this key, epoch and associated data.
 * - `not-retained`: the keys of the version under which data was sealed are not here, or their time is over.
 * - `other-origin`: sealed data names another device or fleet than the demanded one, or that of the keys.
 * - `other-key`: data was sealed for another owner, or needs another kind of key.
 * - `origin-unproven`: a fleet or device was demanded, but the origin of the sealed data is not proven.
 * - `origin-forged`: the mesh's group keys show that the committee did not certify the key of sealed data.
 * - `key-ended`: a signature's key had ended when the verifier received it.
 * - `budget-spent`: a key has reached its limit of messages or signatures.
 * - `key-used`: a one-time key was used before.
 * - `bad-scheme`: the numbers of shards and threshold are invalid for the scheme.
 */
export type ShardErrorCode =
  | "shard-damaged"
  | "too-few-shards"
  | "map-mismatch"
  | "map-ended"
  | "map-pending"
  | "map-invalid"
  | "not-sealed"
  | "not-retained"
  | "other-origin"
  | "other-key"
  | "origin-unproven"
  | "origin-forged"
  | "key-ended"
  | "budget-spent"
  | "key-used"
  | "bad-scheme";

const ADVICE: Readonly<Record<ShardErrorCode, string>> = {
  "shard-damaged": "Fetch the shard from another of its holders.",
  "too-few-shards":
    "Try again when more holders are reachable, or ask the registrar to generate the shards again. If the fleet has a new master, the device has requested its root: try again after the registrar's `swarmkeep shards run`, `check` or `generate` has answered.",
  "map-mismatch": "Fetch the map and its entry again: one of them belongs to another device, version or mesh.",
  "map-ended": "Fetch the newest map; if there is none, ask the registrar to rotate the fleet's shards.",
  "map-pending": "Check this machine's clock, or wait until the map is valid.",
  "map-invalid":
    "The registrar has withdrawn this version of the shards, so its signatures are void. A device needs a newer version.",
  "not-sealed":
    "Use the key, epoch, domain and associated data with which it was sealed. If they are correct, the message was modified.",
  "not-retained":
    "Open it with the registrar's folder or a key delegated earlier (`swarmkeep shards open`), if these still have the version.",
  "other-origin": "Open it on the device that sealed it, or with the keys of its fleet (`swarmkeep shards open`).",
  "other-key":
    "Open data of joint shards with the owner's key of its version (`swarmkeep shards open --key`), and other data with the registrar's folder or a delegated key.",
  "origin-unproven":
    "Give the mesh's newest trust bundle with `swarmkeep shards open --validator` or `--bundle`, and `--root`; in a program, `mesh`. If you know the data's source by other means, open it without naming a fleet or device.",
  "origin-forged":
    "Check that the trust bundle is that of the device's mesh. If it is, do not trust the data. To read it anyway, open it without a bundle, fleet or device.",
  "key-ended":
    "Have the device sign again. If you received the signature before its key ended, give that time with `swarmkeep shards verify --received-at`, or the library's `receivedAt`.",
  "budget-spent": "Rotate the shards, or continue in the next epoch.",
  "key-used": "Sign with the next one-time key.",
  "bad-scheme":
    "Use 1 to 32 shards, with the threshold equal to their number for segments, or at least 2 for Shamir shares.",
};

/**
 * The error thrown by operations on shards and on the keys rebuilt from them.
 * @example
 * ```ts
 * new ShardError("key-used", "key 7 signed before").advice; // => "Sign with the next one-time key."
 * ```
 */
export class ShardError extends SwarmkeepError {
  override readonly name = "ShardError";
  declare readonly code: ShardErrorCode;

  constructor(
    code: ShardErrorCode,
    message: string,
    details: Readonly<Record<string, unknown>> = {},
    options: { readonly kind?: "usage" | "refused"; readonly cause?: unknown; readonly advice?: string } = {},
  ) {
    super(message, {
      kind: options.kind ?? "refused",
      code,
      advice: options.advice ?? ADVICE[code],
      details,
      ...(options.cause === undefined ? {} : { cause: options.cause }),
    });
  }
}
