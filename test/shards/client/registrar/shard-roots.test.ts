/**
 * The devices to which the generator seals roots: those without one from a factory, by their keys in the ledger's
 * manifest.
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import { generateDeviceKey, softwareIdentity } from "../../../../src/ca/client/provisioning/identity.js";
import { type BatchFolder } from "../../../../src/fleet/batch-folder.js";
import { provisionBatch } from "../../../../src/fleet/factory.js";
import { rootRecipients } from "../../../../src/shards/client/registrar/shard-roots.js";
import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { hmac } from "../../../../src/base/runtime/kdf.js";
import { type KeySource, deviceRoot } from "../../../../src/shards/keys/derivation.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { TEST_MESH } from "../../../base/runtime/test-mesh-file.js";

const master: KeySource = { mac: (message) => hmac(new Uint8Array(32), message), close: () => undefined };
const shardRoot = (meshId: Uint8Array, device: number): Promise<Uint8Array> => deviceRoot(master, meshId, device);
const FLEET = 3;

describe("devices with sealed roots", () => {
  let folder = "";
  const keys = Array.from({ length: 3 }, (_, i) =>
    softwareIdentity(generateDeviceKey(i === 0 ? KEY_TYPE.p256 : KEY_TYPE.ed25519)),
  );
  const appended: { batch: bigint; base: bigint; manifestRoot: string }[] = [];

  async function batch(name: string, base: number, more: object = {}): Promise<BatchFolder> {
    const made = await provisionBatch(join(folder, name), {
      mesh: TEST_MESH,
      lots: [{ join: "identity-key", publicKeys: keys.map(({ key }) => key) }],
      base,
      deviceClass: 0,
      scope: "geo:u33d",
      lifetimeSeconds: 3_600,
      periodSeconds: 3_600,
      validators: [],
      accounts: [],
      devicePassphrase: "correct horse",
      deviceCost: LIGHT_KDF,
      sealer: await openSealer(join(await scratchFolder(), "seal.json"), "x", LIGHT_KDF),
      ...more,
    });
    const registered = { fleetId: FLEET, batch: appended.length + 1 };
    appended.push({
      batch: BigInt(registered.batch),
      base: BigInt(base),
      manifestRoot: hexlify(made.facts.manifestRoot),
    });
    return made.save({ ...made.facts, registered });
  }

  beforeEach(async () => {
    folder = await scratchFolder();
    appended.length = 0;
  });
  after(removeScratchFolders);

  it("sends an encrypted root secret only to devices that got none in the factory", async () => {
    await batch("without", 256);
    await batch("with", 512, { shardRoot });
    await batch("in-part", 768, { shardRoot, deliveries: 1 });
    const recipient = await rootRecipients(folder, appended, FLEET);
    for (const [i, { key }] of keys.entries()) {
      expect(recipient(256 + i)).to.deep.equal(key);
      expect(recipient(512 + i)).to.equal(undefined);
      expect(recipient(768 + i)).to.deep.equal(i === 0 ? undefined : key);
    }
    expect(recipient(259)).to.equal(undefined);
    expect((await rootRecipients(folder, [], FLEET + 1))(256)).to.equal(undefined);
    expect((await rootRecipients(join(folder, "none"), appended, FLEET))(256)).to.equal(undefined);
  });

  it("finds the devices of a registered batch whose folder does not yet record the registration", async () => {
    const made = await batch("new", 256);
    await made.save({ ...made.facts, registered: undefined });
    expect((await rootRecipients(folder, appended, FLEET))(256)).to.deep.equal(keys[0]?.key);
  });

  it("refuses a batch folder in which a device's key was replaced", async () => {
    await batch("without", 256);
    const path = join(folder, "without", "devices.bin");
    const records = await readFile(path);
    const other = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)).key;
    records.set(other.bytes, 67 + 2);
    await writeFile(path, records);
    const error: unknown = await rootRecipients(folder, appended, FLEET).catch((raised: unknown) => raised);
    expect(error).to.have.property("code", "batch-damaged");
  });
});
