/** Obtains the key of a device's next turn. The current key stays until the new one is certified and stored. */
import { existsSync } from "node:fs";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { RemoteError } from "../../../base/net/error-body.js";
import { seconds } from "../../../base/runtime/clock.js";
import { hmac, sha256, u64, wipe } from "../../../base/runtime/kdf.js";
import { GatherError } from "../../../committee/core/gather.js";
import type { Retaining } from "../../../shards/client/key-user.js";
import { type JointClaims, jointClaims } from "../../../shards/core/joint/entry.js";
import { JOINT_REFUSAL } from "../../../shards/core/joint/messages.js";
import type { JointTerms } from "../../../shards/core/joint/terms.js";
import { ownerFingerprint } from "../../../shards/core/master-approval.js";
import { withEnvelope } from "../../../shards/keys/joint-key.js";
import { OneTimeTree } from "../../../shards/keys/one-time-keys.js";
import { isX25519PublicKey } from "../../../base/crypto/x25519.js";
import { expectSuccessor, formerNames, hasLeft, ownerChanged } from "../former-owners.js";
import { expectApproved } from "../root-approval.js";
import { takeNumbers } from "../shard-counters.js";
import type { DeviceShardsOptions } from "../shards-interface.js";
import { storeTree } from "../stored-tree.js";
import { ownerNotApproved, ownerNotPinned, turnTaken, turnsSpent, unusableOwner } from "./failures.js";
import { ownerCodeOf } from "./files.js";
import type { LockedState } from "./locked-state.js";
import { certify, fetchSeed } from "./members.js";
import type { Turns } from "./secrets.js";

export interface KeyOrder extends Pick<Retaining, "retainJoint"> {
  readonly options: DeviceShardsOptions;
  readonly state: LockedState;
  readonly terms: JointTerms;
  readonly period: number;
  readonly signal: AbortSignal | undefined;
}

/** Names the period in which members count turns. It omits the period's end, which the registrar can move. */
export function periodName({ generation, version, mapRoot, from }: JointClaims): Uint8Array {
  return sha256(u64(generation), u64(version), mapRoot, u64(from));
}

/** @throws GatherError; ShardError `budget-spent`; SwarmkeepError `master-not-approved`, `bad-owner-key` */
export async function obtainKey(order: KeyOrder): Promise<void> {
  const { options, state, terms } = order;
  const first = jointClaims(terms, options.store.provisioning.index, order.period, 0);
  const period = periodName(first);
  const previous = state.owner;
  const isChange = await expectOwner(order);
  const stored = state.secrets.turns;
  let turns: Turns =
    stored !== null && equalBytes(stored.period, period) ? stored : { period, next: 0, pending: 0, skipped: 0 };
  while (turns.next < terms.settings.turns) {
    const claims = { ...first, turn: turns.next };
    // A repetition uses the same secret and gives the same root, so that a crash costs no turn.
    if (turns.pending === 0) await state.advance({ turns: { ...turns, pending: 1 } });
    turns = { ...turns, next: turns.next + 1, pending: 0 };
    try {
      await takeTurn(order, claims, turns);
      if (isChange) options.onWarning?.(ownerChanged(previous, state.owner, "the operators' approval"));
      return;
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      const taken = error.failures.filter(isTaken).length;
      if (taken <= options.mesh.quorum.f) {
        // So few members may be lying. If only their signatures are missing, they can cost one turn in each period.
        if (turns.skipped === 1 || error.good + taken < error.needed) throw error;
        turns = { ...turns, skipped: 1 };
      }
      options.onWarning?.(turnTaken(claims));
      await state.advance({ turns });
    }
  }
  throw turnsSpent(first, terms.settings.turns);
}

function isTaken({ error }: { readonly error: unknown }): boolean {
  return error instanceof RemoteError && error.code === JOINT_REFUSAL.turnTaken;
}

/**
 * Checks the terms' owner, and returns whether the device changes to it by an approval. The registrar's account alone can
 * post a map, so only a device without any present or former keys trusts its owner at first use.
 */
async function expectOwner({ options, state, terms, signal }: KeyOrder): Promise<boolean> {
  const { fleetId, settings } = terms;
  if (!isX25519PublicKey(settings.owner)) throw unusableOwner(fleetId);
  const isFormer = hasLeft(state.files, ownerCodeOf(terms));
  if (!isFormer) {
    if (state.owner === ownerCodeOf(terms)) return false;
    const root = await options.keystore.shardRoot?.();
    wipe(root);
    const hasKeys = state.owner !== undefined || root !== undefined || existsSync(state.files.certified);
    if (!hasKeys && (await formerNames(state.files)).length === 0) return false;
  }
  const refusal = state.owner === undefined ? ownerNotApproved : ownerNotPinned(state.owner);
  await expectSuccessor(state.files, {
    fleetId,
    code: ownerCodeOf(terms),
    isFormer,
    expectApproved: () => expectApproved(ownerFingerprint(settings.owner), fleetId, options, refusal, signal),
  });
  return true;
}

async function takeTurn(order: KeyOrder, claims: JointClaims, turns: Turns): Promise<void> {
  const { options, state, terms, signal } = order;
  const { own, serial } = state.secrets;
  const { owner, retainSeconds } = terms.settings;
  const seed = await fetchSeed(options, claims, own, signal);
  try {
    const tree = await OneTimeTree.derive(seed, claims.oneTimeKeys, claims.oneTimeType);
    const entry = await withEnvelope({ ...claims, oneTimeRoot: tree.root }, seed, owner);
    const signedEntry = await certify(options, entry, await state.numberRequest(seconds(options.clock)), signal);
    const certified = { signedEntry, claims: entry, terms };
    if (serial === 0 && !existsSync(state.files.retained)) await strengthenStorageKey(state, seed);
    const { storageKey } = state.secrets;
    await order.retainJoint({ ...certified, seed, retainSeconds }, storageKey);
    // A key whose counter has no file counts as used up.
    await takeNumbers(state.files.oneTime, storageKey, serial + 1, 0);
    await storeTree(state.files.tree, tree);
    if (state.owner !== ownerCodeOf(terms)) await state.pin(ownerCodeOf(terms));
    // Without the secret that went into it, t shares and a captured device do not give this seed once it is replaced.
    await state.advance({ serial: serial + 1, key: { seed, certified }, turns });
    state.tree = tree;
  } finally {
    wipe(seed);
  }
}

/** The retained keys have no other protection on disk, and a device may have had no entropy at its first use. */
function strengthenStorageKey(state: LockedState, seed: Uint8Array): Promise<void> {
  const storageKey = hmac(state.secrets.storageKey, seed);
  return state.save({ storageKey }).finally(() => wipe(storageKey));
}
