/** Reasons for which a device gets no new key from joint shards, and whether it then keeps its last one. */
import { RemoteError } from "../../../base/net/error-body.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { ShardError } from "../../../shards/core/errors.js";
import type { JointClaims } from "../../../shards/core/joint/entry.js";
import { JOINT_REFUSAL } from "../../../shards/core/joint/messages.js";
import { type Certified, endsOf } from "./files.js";

/** Refusals by which the ledger ends the use of a key. */
const DECISIONS: ReadonlySet<string> = new Set([
  JOINT_REFUSAL.noMap,
  JOINT_REFUSAL.notJoint,
  "revoked",
  "on-hold",
  "map-limited",
  "mesh-dissolved",
]);

/**
 * Whether a device keeps its last key after this error. Members also refuse in an outage, for example because their
 * ledger is stale, or because the device could not renew its certificate.
 */
export function isOutage(error: unknown): error is SwarmkeepError {
  if (!(error instanceof SwarmkeepError) || DECISIONS.has(error.code)) return false;
  return (
    error instanceof RemoteError ||
    error.kind === "network" ||
    ["budget-spent", "certificate-needed"].includes(error.code)
  );
}

export function keyKept(certified: Certified, cause: SwarmkeepError): SwarmkeepError {
  const { version, period } = certified.claims;
  const { keepUntil } = endsOf(certified);
  return new SwarmkeepError(
    `this device keeps its key of version ${version}, period ${period}, at most until ${when(keepUntil)}: ${cause.message}`,
    {
      kind: "network",
      code: "key-kept",
      advice: adviceForKept(cause),
      details: { version, period, keepUntil, reason: cause.code },
      cause,
    },
  );
}

/** After a recovery, a device cannot tell whether members are away, or have keys that it does not know. */
function adviceForKept(cause: SwarmkeepError): string {
  const isAway = cause.kind === "network";
  if (!isAway && !(cause instanceof RemoteError)) return cause.advice;
  const first = isAway
    ? "Check the network and this device's clock: it needs the validators for a new key by then."
    : cause.advice;
  return `${first} After a recovery of the mesh, it needs \`swarmkeep device join --token-file FILE\` with a new token, or \`swarmkeep device recover ...\`.`;
}

export function turnTaken({ version, period, turn }: JointClaims): SwarmkeepError {
  return new SwarmkeepError(
    `members report another key of this device for version ${version}, period ${period}, turn ${turn}`,
    {
      kind: "refused",
      code: "turn-taken",
      advice:
        "That is expected after a restored or replaced folder. Otherwise the device's identity key may be stolen: have it revoked.",
      details: { version, period, turn },
    },
  );
}

export function turnsSpent({ version, period, until, oneTimeKeys: count }: JointClaims, turns: number): ShardError {
  const message = `this device has no turn left in period ${period} of version ${version}: its fleet allows ${turns}, with ${count} one-time keys each`;
  const advice = `Wait for the next period at ${when(until)}, or ask the registrar for a version with more turns or keys.`;
  return new ShardError("budget-spent", message, { count, turns, version, period, until }, { advice });
}

export function keysSpent({ version, period, turn, oneTimeKeys: count }: JointClaims): ShardError {
  const message = `all ${count} one-time keys of version ${version}, period ${period}, turn ${turn} are used`;
  const advice = "Sign with a connection to the validators, which gives the device its next turn.";
  return new ShardError("budget-spent", message, { count, version, period, turn }, { advice });
}

export function unusableOwner(fleetId: number): SwarmkeepError {
  return new SwarmkeepError(
    `the owner's key in the joint shards of fleet ${fleetId} is not a valid X25519 public key`,
    {
      kind: "refused",
      code: "bad-owner-key",
      advice: "Ask the fleet's registrar for a version with the key from `swarmkeep shards owner-key`.",
      details: { fleetId },
    },
  );
}

export function noJointKey(): SwarmkeepError {
  return new SwarmkeepError(
    "this device has no current key from joint shards, as after a restore, a recovery, a change of owner or the end of its version",
    {
      kind: "usage",
      code: "no-shard-map",
      advice: "Run `swarmkeep device reconstruct` with a connection to the validators.",
    },
  );
}

/** The error omits the owner's code, so that nobody approves a thief's code from a log. */
export function ownerNotApproved(fleetId: number, reason: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(
    `the joint shards of fleet ${fleetId} have an owner that is new to this device, and ${reason}`,
    {
      kind: "refused",
      code: "master-not-approved",
      advice:
        "Get the code from the fleet's owner. Have the validators' operators approve it, or run `swarmkeep device reconstruct --owner CODE`. If no change was planned, the registrar's account may be stolen.",
      details: { fleetId },
      cause,
    },
  );
}

/** Like `ownerNotApproved`, for a device that has pinned the owner with the code `pin`. */
export function ownerNotPinned(pin: string): typeof ownerNotApproved {
  return (fleetId, reason, cause) =>
    new SwarmkeepError(
      `this device has pinned the owner ${pin.slice(0, 16)}..., but the joint shards of fleet ${fleetId} have another, and ${reason}`,
      {
        kind: "refused",
        code: "master-not-approved",
        advice:
          "Get the code from the fleet's owner. If the pin differs, correct it with `swarmkeep device reconstruct --owner CODE`, or have the validators' operators approve that code. If the pin is right, the registrar has posted a wrong owner, and its account may be stolen.",
        details: { fleetId },
        cause,
      },
    );
}

/** The error does not quote the text, which may be a private key. */
export function badOwnerCode(text: string): SwarmkeepError {
  return new SwarmkeepError(
    /^[0-9a-f]{72}$/.test(text)
      ? "the checksum of this owner's code fails, so a digit is wrong"
      : text.length === 72
        ? "this owner's code has a character that is not a hexadecimal digit"
        : `these ${text.length} characters are not an owner's code, which has 72 hexadecimal digits with a checksum`,
    {
      kind: "usage",
      code: "bad-owner-code",
      advice: "Copy the code that `swarmkeep shards owner-key` has printed.",
    },
  );
}
