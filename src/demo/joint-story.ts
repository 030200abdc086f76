/**
 * Demonstrates joint shards: the gateway derives a key that no server knows, and signs with it. The lamp's fleet
 * shows the registrar's way.
 */
import { type KeyObject, createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";

import { equalBytes } from "../base/crypto/bytes.js";
import { readLimited, writeIfAbsent } from "../base/runtime/atomic-file.js";
import { HeadMemory } from "../ca/core/head-memory.js";
import { withSender } from "../committee/client/ledger.js";
import type { Agent } from "../device/agent.js";
import { loadChecks, openDevice } from "../device/open.js";
import type { SealingShards } from "../device/sealing.js";
import { readDeviceFiles } from "../device/store.js";
import { type LocalMesh, patiently } from "../local/local-mesh.js";
import { generateJoint, nextJointOrder, readJointFleet } from "../shards/client/registrar/joint/rotation.js";
import { newestVersion } from "../shards/client/registrar/newest-version.js";
import { verifyJointSignature } from "../shards/keys/joint-signature.js";
import { messageDigest } from "../shards/keys/one-time-keys.js";
import { parseOwnerPublicKey } from "../shards/keys/owner-public-key.js";
import type { Progress } from "../terminal/progress.js";
import { type Fleet, hasValidGrant } from "./fleet-story.js";
import { gatewayDeviceFolder } from "./gateway-story.js";
import { ORDER, type RebuiltKey, awaitVersion } from "./shard-story.js";

const READINGS = Buffer.from("23.5 degrees");

export interface JointShards extends RebuiltKey {
  readonly shards: SealingShards;
  readonly trust: NonNullable<Agent["trust"]>;
  readonly ownerKey: KeyObject;
}

type Posted = Pick<JointShards, "fleetId" | "version" | "ownerKey">;

/** Returns undefined if the fleet's grant has expired, or a user has given the fleet other shards. */
export async function tellJointStory(
  local: LocalMesh,
  fleet: Fleet,
  progress: Progress,
): Promise<JointShards | undefined> {
  const posted = await postVersion(local, fleet, progress);
  if (posted === undefined) return undefined;
  const { agent } = await openDevice(gatewayDeviceFolder(local), local.workspace.passphrase);
  local.running.closers.push(() => agent.close());
  return useKey(local, agent, posted, progress);
}

async function postVersion(local: LocalMesh, { registrar }: Fleet, progress: Progress): Promise<Posted | undefined> {
  const { ledger } = local;
  const { fleetId } = (await readDeviceFiles(gatewayDeviceFolder(local))).provisioning.enrolment;
  if (!(await hasValidGrant(local, fleetId, "Joint shards", progress))) return undefined;
  const ownerKey = await provideOwnerKey(local);
  const owner = parseOwnerPublicKey(createPublicKey(ownerKey).export({ format: "der", type: "spki" }));
  const folder = await registrar.folder.folder("shards");
  const fleet = await readJointFleet({ ledger, folder }, fleetId);
  const posted = fleet?.newest?.order?.owner;
  if (posted === undefined ? (await newestVersion(ledger, fleetId)) > 0 : !equalBytes(posted, owner)) {
    progress.say(`  Joint shards are left out: fleet ${fleetId} has shards that this demonstration did not choose.`);
    return undefined;
  }
  return progress.step("joint shards", async () => {
    const order = nextJointOrder(fleet, { fleetId, owner, oneTimeKeys: ORDER.oneTimeKeys });
    const { version } = await withSender(ledger.endpoint, registrar.wallet, (sender) =>
      generateJoint({ ledger, sender, folder }, fleet, order),
    );
    const detail = "the registrar posts a schedule of keys for the gateway's fleet, and generates none";
    return { detail, value: { fleetId, version, ownerKey } };
  });
}

/** Keeps the key for later starts, since the gateway pins its first owner. */
async function provideOwnerKey({ workspace }: LocalMesh): Promise<KeyObject> {
  const path = workspace.folder.file("owner.key");
  await writeIfAbsent(path, generateKeyPairSync("x25519").privateKey.export({ format: "pem", type: "pkcs8" }));
  return createPrivateKey(Buffer.from(await readLimited(path)));
}

async function useKey(local: LocalMesh, agent: Agent, joint: Posted, progress: Progress): Promise<JointShards> {
  const shards = await agent.shards();
  await progress.step("joint key", async () => {
    await awaitVersion(local, shards, joint.version);
    const { threshold, shards: members } = await patiently(() => shards.withSeed((_, { terms }) => terms));
    const detail = `the gateway combines shards of ${threshold} of ${members} members with its own secret; no server has the key`;
    return { detail, value: undefined };
  });
  const [{ trust }, checks] = [agent, await loadChecks()];
  if (trust === undefined) throw new Error("the gateway has no trust bundle");
  await progress.step("joint sign", async () => {
    const digest = await messageDigest([READINGS]);
    const { signature } = await shards.signOnce(digest, { offline: true });
    const drlProof = await patiently(() => agent.drlProof());
    const memory = new HeadMemory(undefined, () => undefined);
    const { device } = verifyJointSignature(signature, digest, {
      trust,
      drlProof,
      memory,
      checks,
      fleetId: joint.fleetId,
    });
    const detail = `a one-time signature of device ${device} verifies offline, with a bundle and a revocation proof`;
    return { detail, value: undefined };
  });
  return { ...joint, shards, trust };
}
