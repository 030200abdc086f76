/**
 * A device's shards. The committee generates them (`joint`), or the registrar does. A device first asks in the way that
 * it has used last, and tries the other if more than f members send it there.
 */
import { RemoteError } from "../../base/net/error-body.js";
import { eraseFile } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { AnyInForce, KeyUser, RebuildOptions, UseOptions } from "../../shards/client/key-user.js";
import { JOINT_REFUSAL } from "../../shards/core/joint/messages.js";
import { messageKeys } from "../../shards/keys/deterministic-aead.js";
import { JointWay } from "./joint/joint-way.js";
import { type KeepKey, keyKeeper } from "./joint/key-keeper.js";
import { type RegistrarWay, SHARDS_FILE, registrarWay } from "./registrar-way.js";
import { EXCLUSION_FILE, shardStanding } from "./shard-exclusion.js";
import type { DeviceShards, DeviceShardsOptions, Rebuilt } from "./shards-interface.js";

/** The shards as the agent manages them. */
export interface AgentShards<Methods> {
  readonly methods: DeviceShards & Methods;
  readonly keepKey: KeepKey;
  /** Erases the secrets in memory. */
  forget(): Promise<void>;
  close(): Promise<void>;
}

const TO_JOINT: readonly string[] = [JOINT_REFUSAL.joint];
const TO_REGISTRAR: readonly string[] = [JOINT_REFUSAL.notJoint];

export function createDeviceShards<Methods>(
  options: DeviceShardsOptions,
  user: KeyUser<Methods>,
): AgentShards<Methods> {
  const { store, clock, keystore } = options;
  const { index, meshId, enrolment } = store.provisioning;
  // Revocation does not erase the counter files, so that no one-time key can be used twice.
  const standing = shardStanding(store.folder.file(EXCLUSION_FILE), index, async () => {
    for (const path of [store.folder.file(SHARDS_FILE), ...user.files]) await eraseFile(path);
    await keystore.keepJointSecrets?.(undefined);
  });

  const forget = (): Promise<void> => {
    registrar.forget();
    return joint.release();
  };

  async function inCurrentWay<T>(
    given: UseOptions | undefined,
    work: (way: RegistrarWay | JointWay) => Promise<T>,
  ): Promise<T> {
    const isShared = store.isShared === true;
    if (isShared && given?.offline === true && !joint.isUsed) throw folderInUse(store.folder.path);
    const isJoint = isShared || joint.isUsed;
    try {
      return await work(isJoint ? joint : registrar);
    } catch (error) {
      if (error instanceof SwarmkeepError && error.code === "revoked") await forget();
      if (isShared && !joint.isUsed && error instanceof SwarmkeepError && error.kind === "network")
        throw folderInUse(store.folder.path, error);
      if (!(error instanceof RemoteError && (isJoint ? TO_REGISTRAR : TO_JOINT).includes(error.code))) throw error;
      // Only the folder's lock protects the counters of a registrar's shards.
      if (isShared) throw folderInUse(store.folder.path);
      return work(isJoint ? registrar : joint);
    }
  }

  const rebuild = <T>(use: (inForce: AnyInForce & Rebuilt) => Promise<T> | T, given?: RebuildOptions): Promise<T> =>
    inCurrentWay(given, (way) => way.rebuild(use, given));

  const { methods, retainJoint, ...retaining } = user.open({
    own: { meshId, device: index, fleetId: enrolment.fleetId },
    clock,
    rebuild,
    root: () => registrar.root(),
    storedShards: () => registrar.storedShards(),
    withJointFiles: (use) => joint.withFiles(use),
    expectGood: standing.expectGood,
  });
  const registrar: RegistrarWay = registrarWay(options, standing, {
    ...retaining,
    leaveOwner: (master) => joint.leave(master),
  });
  const joint: JointWay = new JointWay(options, standing, { retainJoint, leaveRegistrar: registrar.leave });

  const close = (): Promise<void> => {
    registrar.close();
    // The lock ends with the process at the latest.
    return joint.release().catch(() => undefined);
  };
  const shards: DeviceShards = {
    map: (given) => inCurrentWay(given, (way) => way.map(given)),
    withSeed: (use, given) =>
      rebuild(
        ({ seed, terms, entry, placed, joint: own }) => use(seed, { terms, entry, placed, ...(own && { joint: own }) }),
        given,
      ),
    withMessageKeys: (use, given) =>
      rebuild(async ({ seed, terms, budget }) => {
        const keys = messageKeys(seed);
        try {
          return await use(keys, terms.version, budget);
        } finally {
          keys.wipe();
        }
      }, given),
    signOnce: (digest, given) => inCurrentWay(given, (way) => way.signOnce(digest, given)),
    pinOwner: (code) => joint.pinOwner(code),
    erase: () => standing.record("revoked").then(forget),
    close: () => void close(),
  };
  const keepKey = keyKeeper(options, (given) =>
    inCurrentWay(given, (way) => (way instanceof JointWay ? way.prefetch(given) : way.rebuild(() => undefined, given))),
  );
  return { methods: { ...methods, ...shards }, keepKey, forget, close };
}

function folderInUse(folder: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(
    `${folder} is in use by another process, and only a device with joint shards can share it`,
    {
      kind: "environment",
      code: "folder-locked",
      advice: "Stop that process first. If the fleet has joint shards, run the command once with a connection instead.",
      details: { folder },
      cause,
    },
  );
}
