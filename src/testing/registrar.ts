/** Registers, revokes and holds the devices of a test mesh, by the transactions that a real mesh uses. */
import { randomBytes } from "@noble/hashes/utils.js";
import { AbiCoder, type Signer, keccak256, toBigInt } from "ethers";

import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { type Batch, batchHash, policyHash } from "../ledger/fleet-hashes.js";
import { signatureStruct } from "../ledger/points.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { statementDigest } from "../base/statements/eip712.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { DeviceKey } from "../base/encoding/cose-key.js";
import { WORD_BITS } from "../ca/core/drl.js";
import { ManifestTree, manifestLeaf } from "../ca/core/manifest.js";
import { revocationDigest, revocationEntries } from "../ca/core/revocation.js";
import type { FoundedMesh } from "./founding.js";

/** The batch of one device, whose index is `base`. */
export type DeviceBatch = Omit<Batch, "blockNumber">;

export interface DeviceProfile {
  readonly scope: string;
  readonly deviceClass: number;
  readonly lifetimeSeconds: number;
}

/** The latest expiry that a grant can have. */
const NEVER = 2 ** 40 - 1;
/** A grant has room for 4,096 devices, since each batch counts as a whole word. */
const GRANTED_INDEXES = 4_096 * WORD_BITS;
const TERMS = {
  maximumLifetime: 366n * 86_400n,
  quota: 1n,
  joinMethods: BigInt(JOIN_METHOD.identityKey),
  graceSeconds: 366n * 86_400n,
};

/** Adds a device to the fleet of its scope. Each scope gets its own grant, so that a test can choose any at any time. */
export function registerDevice(
  mesh: FoundedMesh,
  key: DeviceKey,
  { scope, deviceClass }: DeviceProfile,
): Promise<DeviceBatch> {
  return mesh.asRegistrar(async (registrar) => {
    await expectDeployed(mesh);
    const fleets = mesh.contracts.fleets.connect(registrar);
    const index = Math.ceil(Number(await fleets.nextIndex()) / WORD_BITS) * WORD_BITS;
    const manifestRoot = toHex0x(
      new ManifestTree(manifestLeaf({ index, salt: randomBytes(32), key, deviceClass })).root(),
    );
    const [scopes, place] = [[scope], { manifestRoot, base: BigInt(index), count: 1n }];
    const policy = { ...TERMS, scopes };
    const fleetCount = await fleets.fleetCount();
    for (let fleetId = 1n; fleetId <= fleetCount; fleetId++) {
      const fleet = await fleets.fleetOf(fleetId);
      if (fleet.policyHash !== policyHash(policy)) continue;
      await fleets.appendBatch(fleetId, manifestRoot, index, 1);
      return { ...place, fleetId, batch: fleet.batches };
    }
    await fleets.registerFleet(await giveGrant(mesh, registrar, scopes), scopes, policy, manifestRoot, index, 1);
    return { ...place, fleetId: fleetCount + 1n, batch: 0n };
  });
}

/** Returns the number of a new grant. */
async function giveGrant(
  { contracts: { fleets }, sign }: FoundedMesh,
  registrar: Signer,
  scopes: string[],
): Promise<bigint> {
  const account = await registrar.getAddress();
  const terms = { indexes: GRANTED_INDEXES, candidates: 0, expiry: NEVER, salt: randomBytes(32) };
  const digest = statementDigest(fromHex0x(await fleets.domainSeparator()), "Grant", {
    ...terms,
    registrar: fromHex0x(account),
    scopesHash: fromHex0x(keccak256(AbiCoder.defaultAbiCoder().encode(["string[]"], [scopes]))),
  });
  await fleets.connect(registrar).giveGrant({ ...terms, registrar: account, scopes }, signatureStruct(sign(digest)));
  return fleets.grantCount();
}

/** Has no effect on a device that is already revoked. */
export function revokeDevice(mesh: FoundedMesh, batch: DeviceBatch, reason: number): Promise<void> {
  return mesh.asRegistrar(async (registrar) => {
    await expectRegistered(mesh, batch);
    const revocations = mesh.contracts.revocations.connect(registrar);
    const { words, masks } = revocationEntries([Number(batch.base)]);
    const digest = revocationDigest(fromHex0x(await revocations.domainSeparator()), { words, masks }, reason, NEVER);
    if (await revocations.statementUsed(digest)) return;
    await revocations.revoke([...words], masks.map(toBigInt), reason, NEVER, signatureStruct(mesh.sign(digest)));
  });
}

export function changeHold(mesh: FoundedMesh, batch: DeviceBatch, change: "hold" | "release"): Promise<void> {
  return mesh.asRegistrar(async (registrar) => {
    await expectRegistered(mesh, batch);
    const { words, masks } = revocationEntries([Number(batch.base)]);
    await mesh.contracts.revocations.connect(registrar)[change](batch, [...words], masks.map(toBigInt));
  });
}

/**
 * Checks that the device is still registered. After a revert to a snapshot, another device may have the same index.
 * @throws SwarmkeepError `rolled-back`
 */
export async function expectRegistered(mesh: FoundedMesh, batch: DeviceBatch): Promise<void> {
  await expectDeployed(mesh);
  const stored = await mesh.contracts.fleets.batchHash(batch.fleetId, batch.batch);
  if (stored !== batchHash(batch)) throw rolledBack(`device ${batch.base}`);
}

async function expectDeployed({ chain, addresses }: FoundedMesh): Promise<void> {
  if ((await chain.send("eth_getCode", [addresses.anchor, "latest"])) === "0x") throw rolledBack("the test mesh");
}

function rolledBack(subject: string): SwarmkeepError {
  return new SwarmkeepError(`${subject} no longer exists: the chain has returned to an earlier snapshot`, {
    kind: "usage",
    code: "rolled-back",
    advice: "Create it in the function that you pass to `loadFixture`, or in the test that uses it.",
  });
}
