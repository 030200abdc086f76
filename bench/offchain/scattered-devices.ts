/** Some devices of a registered batch of a million. The others exist only as leaves of its manifest. */
import { randomBytes } from "node:crypto";

import { treeKeccak } from "../../src/base/crypto/keccak.js";
import { PackedTree } from "../../src/base/crypto/packed-tree.js";
import { fromHex0x } from "../../src/base/encoding/hex.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/device/identity.js";
import { range } from "../../src/ca/client/registrar/factory.js";
import { grantOf } from "../../src/ca/client/registrar/grants.js";
import { nextBase } from "../../src/ca/client/registrar/registrar.js";
import { manifestLeaf } from "../../src/ca/core/manifest.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { DEVICE_SCOPE, FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { grantRegistrar } from "../../src/local/registrar.js";
import { silent } from "./local-mesh.js";
import { type ProvisionedDevice, contextOf } from "./provisioned-devices.js";

const COUNT = 1_000_000;
/** Has no factor in common with `COUNT`, and is near its golden section: each device is far from all recent ones. */
const STEP = 618_033;

/** Registers the batch, and returns `wanted` of its devices, with P-256 keys. */
export async function scatteredDevices(local: LocalMesh, wanted: number): Promise<ProvisionedDevice[]> {
  const base = await nextBase(local.ledger);
  const leaves = new Uint8Array(32 * COUNT);
  const entries = range(wanted).map((i) => {
    const [privateKey, position] = [generateDeviceKey(KEY_TYPE.p256), (i * STEP) % COUNT];
    const leaf = { key: softwareIdentity(privateKey).key, salt: new Uint8Array(randomBytes(32)), deviceClass: 0 };
    leaves.set(manifestLeaf({ index: base + position, ...leaf }), 32 * position);
    return { privateKey, position, leaf };
  });
  const tree = new PackedTree("the manifest", hashingOnce(), leaves);
  const batch = { fleetId: await register(local, tree.root(), base), batch: 0, root: tree.root(), base, count: COUNT };
  const { mesh, ...context } = await contextOf(local);
  const common = {
    ...context,
    meshId: mesh.meshId,
    chainId: mesh.chainId,
    anchor: fromHex0x(mesh.anchor),
    rootFingerprint: mesh.rootFingerprint,
    lifetimeSeconds: FLEET_POLICY.maximumLifetime,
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
async function register(local: LocalMesh, root: Uint8Array, base: number): Promise<number> {
  const { ledger } = local;
  const { fleets } = ledger.contracts;
  const { wallet } = await grantRegistrar(local, FLEET_POLICY.scopes, silent);
  return withSender(ledger.endpoint, wallet, async (sender) => {
    const { grantId, scopes } = await grantOf(ledger, sender.address, undefined);
    const policy = { ...FLEET_POLICY, scopes: [...FLEET_POLICY.scopes] };
    const data = fleets.interface.encodeFunctionData("registerFleet", [
      grantId,
      [...scopes],
      policy,
      root,
      base,
      COUNT,
    ]);
    const { blockNumber } = await sender.send({ to: ledger.addresses.fleets, data, action: "register the fleet" });
    const [event] = await fleets.queryFilter(fleets.filters.BatchAppended(), blockNumber, blockNumber);
    return Number(event?.args.fleetId);
  });
}
