/**
 * Demonstrates joint shards: the gateway derives a key that no server knows, signs and seals with it, and the fleet's
 * owner opens the data. The lamp's fleet shows the registrar's way.
 */
import { type KeyObject, createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { buffer } from "node:stream/consumers";

import { equalBytes } from "../base/crypto/bytes.js";
import { readLimited, writeIfAbsent } from "../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { HeadMemory } from "../ca/core/head-memory.js";
import { withSender } from "../committee/client/ledger.js";
import type { Agent } from "../device/agent.js";
import { loadChecks, openDevice } from "../device/open.js";
import { readDeviceFiles } from "../device/store.js";
import { type LocalMesh, patiently } from "../local/local-mesh.js";
import { openWithOwnerKey } from "../sealing/keys/owner-opening.js";
import { generateJoint, nextJointOrder, readJointFleet } from "../shards/client/registrar/joint/rotation.js";
import { newestVersion } from "../shards/client/registrar/newest-version.js";
import { inMemory } from "../shards/keys/deterministic-aead.js";
import { verifyJointSignature } from "../shards/keys/joint-signature.js";
import { messageDigest } from "../shards/keys/one-time-keys.js";
import { parseOwnerPublicKey } from "../shards/keys/owner-public-key.js";
import type { Progress } from "../terminal/progress.js";
import { type Fleet, hasValidGrant } from "./fleet-story.js";
import { gatewayDeviceFolder } from "./gateway-story.js";
import { ORDER, awaitVersion } from "./shard-story.js";

const READINGS = Buffer.from("23.5 degrees");

export interface JointShards {
  readonly version: number;
  readonly ownerKey: KeyObject;
}

/** Posts a joint version for the gateway's fleet, unless its grant has expired or a user has given it other shards. */
export async function postJointShards(
  local: LocalMesh,
  { registrar }: Fleet,
  progress: Progress,
): Promise<JointShards | undefined> {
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
    return { detail, value: { version, ownerKey } };
  });
}

/** Keeps the key for later starts, since the gateway pins its first owner. */
async function provideOwnerKey({ workspace }: LocalMesh): Promise<KeyObject> {
  const path = workspace.folder.file("owner.key");
  await writeIfAbsent(path, generateKeyPairSync("x25519").privateKey.export({ format: "pem", type: "pkcs8" }));
  return createPrivateKey(Buffer.from(await readLimited(path)));
}

export async function tellJointStory(local: LocalMesh, joint: JointShards, progress: Progress): Promise<void> {
  const { agent } = await openDevice(gatewayDeviceFolder(local), local.workspace.passphrase);
  await useKey(local, agent, joint, progress).finally(() => agent.close());
}

async function useKey(local: LocalMesh, agent: Agent, joint: JointShards, progress: Progress): Promise<void> {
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
    const [now, memory] = [seconds(systemClock), new HeadMemory(undefined, () => undefined)];
    const { device } = verifyJointSignature(signature, digest, { trust, drlProof, now, memory, checks });
    const detail = `a one-time signature of device ${device} verifies offline, with a bundle and a revocation proof`;
    return { detail, value: undefined };
  });
  await progress.step("owner opens", async () => {
    const sealed: Uint8Array[] = [];
    const keep = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => {
      sealed.push(await buffer(pieces));
    };
    await shards.seal(inMemory(READINGS), keep, { offline: true });
    const mesh = { trust, bls: checks.bls };
    const { pieces, origin } = await openWithOwnerKey(joint.ownerKey, sealed, { mesh, requireOrigin: "proven" });
    const text = (await buffer(pieces)).toString();
    return { detail: `the gateway seals "${text}", which the owner's key opens; origin ${origin}`, value: undefined };
  });
}
