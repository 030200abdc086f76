/** A data folder of each role, made by its commands, and a use of it that needs its secrets. */
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { openSealedKeystore } from "../../../src/ca/client/provisioning/keystore.js";
import { openBatchFolder } from "../../../src/fleet/batch-folder.js";
import { channelKeys, provisionBatch, range, writeProvisioning } from "../../../src/fleet/factory.js";
import { createRegistrarFolder, openRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { openOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { openKeys } from "../../../src/daemon/settings.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

/** Runs a command that has to succeed, and returns its JSON. */
export async function json<T = Record<string, unknown>>(words: readonly string[], passphrase = PASSPHRASE): Promise<T> {
  const { code, stdout, stderr } = await swarmkeepInProcess(["--json", ...words], { SWARMKEEP_PASSPHRASE: passphrase });
  expect(code, stderr).to.equal(0);
  return JSON.parse(stdout) as T;
}

/** Returns the content of each file, without locks. */
export async function filesOf(folder: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && !entry.name.startsWith("lock."))
      files[relative(folder, path)] = await readFile(path, "base64");
  }
  return files;
}

export async function passphraseFile(path: string, passphrase: string): Promise<string> {
  await writeFile(path, `${passphrase}\n`, { mode: 0o600 });
  return path;
}

interface Role {
  make(folder: string): Promise<unknown>;
  /** Returns the same for the same keys. */
  use(folder: string, passphrase: string): Promise<unknown>;
}

const init = (folder: string, ...words: string[]): string[] => [...words, "--fast-keystore", "--data", folder];
const HOLDER = ["holder", "init", "--listen", "127.0.0.1:7450"];

export async function makeRegistrar(folder: string, devicePassphrase = PASSPHRASE): Promise<void> {
  const registrar = await createRegistrarFolder(folder, PASSPHRASE, TEST_MESH, LIGHT_KDF);
  const context = { mesh: TEST_MESH, periodSeconds: 3_600, validators: ["127.0.0.1:7443"] };
  const found = await provisionBatch(join(folder, "batches", "lamps"), {
    ...context,
    lots: [
      { join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 },
      { join: "pre-shared-key", count: 1 },
    ],
    base: 256,
    deviceClass: 0,
    scope: "geo:u33d",
    lifetimeSeconds: 86_400,
    accounts: [registrar.address],
    devicePassphrase,
    sealer: registrar.sealer,
    deviceCost: LIGHT_KDF,
  });
  const batch = await found.save({ ...found.facts, registered: { fleetId: 9, batch: 1 } });
  await writeProvisioning(batch.file, await batch.records(), batch.facts, context, range(2));
  await registrar.close();
  await writeFile(`${folder}.csv`, "serial,name\nSN-1,left\nSN-2,right\n");
  await json(["fleet", "inventory", "lamps", `${folder}.csv`, "--data", folder]);
}

export const ROLES: Readonly<Record<string, Role>> = {
  operator: {
    make: (folder) => json(init(folder, "mesh", "init", "--name", "Root")),
    async use(folder, passphrase) {
      const operator = await openOperatorFolder(folder, passphrase);
      await operator.close();
      return [operator.address, operator.root.certificate];
    },
  },
  validator: {
    make: (folder) =>
      json(
        init(folder, "validator", "init", "--listen", "127.0.0.1:7400", "--operator", "north", "--scope", "geo:u33"),
      ),
    async use(path, passphrase) {
      const folder = await openDataFolder(path, "validator");
      const { wallet, blsSecret, tls } = await openKeys(folder, passphrase).finally(() => folder.close());
      return [wallet.address, blsSecret, tls.pin];
    },
  },
  holder: {
    make: (folder) => json(init(folder, ...HOLDER)),
    use: async (folder, passphrase) =>
      (await json(init(folder, ...HOLDER), passphrase))["pin"] ?? expect.fail("no pin"),
  },
  keys: {
    make: (folder) => json(init(folder, "keys", "init")),
    use: async (folder, passphrase) =>
      (await json(init(folder, "keys", "init"), passphrase))["pin"] ?? expect.fail("no pin"),
  },
  registrar: {
    make: makeRegistrar,
    async use(folder, passphrase) {
      const registrar = await openRegistrarFolder(folder, passphrase);
      const batch = await openBatchFolder(join(folder, "batches", "lamps"));
      const keys = await channelKeys(batch, registrar.sealer, registrar.address).finally(() => registrar.close());
      expect(keys).to.have.length(1);
      return [registrar.address, keys, await readFile(batch.file("inventory.bin"))];
    },
  },
  device: {
    async make(folder) {
      await makeRegistrar(`${folder}-factory`);
      await json(["device", "init", join(`${folder}-factory`, "batches", "lamps", "devices", "0"), "--data", folder]);
    },
    async use(path, passphrase) {
      const folder = await openDataFolder(path, "device");
      const { identity } = await openSealedKeystore(folder, passphrase).finally(() => folder.close());
      return identity.sign(Uint8Array.of(1));
    },
  },
};

/** Makes a folder with the layout of `swarmkeep up`, and returns the folders inside it by role. */
export async function makeWholeMesh(path: string): Promise<Record<string, string>> {
  const inner = { operator: "operator", registrar: "registrar", validator: "validators/1" };
  await (await openDataFolder(path, "own-mesh")).close();
  await passphraseFile(join(path, "passphrase"), PASSPHRASE);
  for (const [role, name] of Object.entries(inner)) await ROLES[role]?.make(join(path, name));
  return inner;
}
