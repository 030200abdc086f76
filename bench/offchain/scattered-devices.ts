/** Some devices of a registered batch of a million. The others exist only as leaves of its manifest. */
import { randomBytes } from "node:crypto";

import { treeKeccak } from "../../src/base/crypto/keccak.js";
import { PackedTree } from "../../src/base/crypto/packed-tree.js";
import { fromHex0x } from "../../src/base/encoding/hex.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { range } from "../../src/fleet/factory.js";
import { grantOf } from "../../src/fleet/grants.js";
import { nextBase } from "../../src/fleet/registrar.js";
import { manifestLeaf } from "../../src/ca/core/manifest.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { DEVICE_SCOPE, FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { grantRegistrar } from "../../src/local/registrar.js";
import { silent } from "./local-mesh.js";
import { type ProvisionedDevice, contextOf } from "./provisioned-devices.js";

/** A prime near the golden section of a million: each device is far from all recent ones. */
const STEP = 618_031;

interface ScatteredBatch {
  /** The number of devices, about a million. */
  readonly count: number;
  readonly policy: typeof FLEET_POLICY;
}

/** Registers the batch, and returns `wanted` of its devices, with P-256 keys. */
export async function scatteredDevices(
  local: LocalMesh,
  wanted: number,
  { count, policy }: ScatteredBatch = { count: 1_000_000, policy: FLEET_POLICY },
): Promise<ProvisionedDevice[]> {
  const base = await nextBase(local.ledger);
  const leaves = new Uint8Array(32 * count);
  const entries = range(wanted).map((i) => {
    const [privateKey, position] = [generateDeviceKey(KEY_TYPE.p256), (i * STEP) % count];
    const leaf = { key: softwareIdentity(privateKey).key, salt: new Uint8Array(randomBytes(32)), deviceClass: 0 };
    leaves.set(manifestLeaf({ index: base + position, ...leaf }), 32 * position);
    return { privateKey, position, leaf };
  });
  const tree = new PackedTree("the manifest", hashingOnce(), leaves);
  const entry = { batch: 0, root: tree.root(), base, count };
  const batch = { fleetId: await register(local, entry, policy), ...entry };
  const { mesh, ...context } = await contextOf(local);
  const common = {
    ...context,
    meshId: mesh.meshId,
    chainId: mesh.chainId,
    anchor: fromHex0x(mesh.anchor),
    rootFingerprint: mesh.rootFingerprint,
    lifetimeSeconds: policy.maximumLifetime,
    scope: DEVICE_SCOPE,
    joinMethod: "identity-key",
  } as const;
  return entries.map(({ privateKey, position, leaf }) => ({
    privateKey,
    provisioning: { ...common, index: base + position, enrolment: { ...batch, ...leaf, path: tree.path(position) } },
  }));
}

/** Returns a hash function that recognises its previous input: most subtrees equal their neighbour. */
function hashingOnce(): (node: Uint8Array) => Uint8Array {
  let last: { readonly node: Buffer; readonly hash: Uint8Array } | undefined;
  return (node) => {
    if (last?.node.equals(node) !== true) last = { node: Buffer.from(node), hash: treeKeccak(node) };
    return last.hash;
  };
}

/** Returns the id of the new fleet. */
async function register(
  local: LocalMesh,
  { root, base, count }: { readonly root: Uint8Array; readonly base: number; readonly count: number },
  given: ScatteredBatch["policy"],
): Promise<number> {
  const { ledger } = local;
  const { fleets } = ledger.contracts;
  const registrar = await grantRegistrar(local, given.scopes, silent);
  return withSender(ledger.endpoint, registrar.wallet, async (sender) => {
    const { grantId, scopes } = await grantOf(ledger, sender.address, undefined);
    const policy = { ...given, scopes: [...given.scopes] };
    const data = fleets.interface.encodeFunctionData("registerFleet", [
      grantId,
      [...scopes],
      policy,
      root,
      base,
      count,
    ]);
    const { blockNumber } = await sender.send({ to: ledger.addresses.fleets, data, action: "register the fleet" });
    const [event] = await fleets.queryFilter(fleets.filters.BatchAppended(), blockNumber, blockNumber);
    return Number(event?.args.fleetId);
  }).finally(() => registrar.close());
}
