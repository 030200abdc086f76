import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { manifestKeyOf, readDelivery } from "../../src/ca/client/provisioning/keystore.js";
import { readProvisioning } from "../../src/device/store.js";
import { decodeRecord, openBatchFolder } from "../../src/fleet/batch-folder.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { BATCH, PASSPHRASE, runStep } from "./provisioning-child.js";
import { BUILT_SOURCES } from "../tools.js";

const child = fileURLToPath(new URL("provisioning-child.ts", import.meta.url));
/** Enough that their files are synchronised together. */
const COUNT = 40;
const OPENED = [0, 1, COUNT - 1];

describe("a factory that is killed", () => {
  let folder: string;
  let batches: string;

  beforeEach(async () => {
    folder = join(await scratchFolder(), "registrar");
    batches = join(folder, "batches");
    await (await createRegistrarFolder(folder, PASSPHRASE, TEST_MESH, LIGHT_KDF)).close();
  });
  afterEach(removeScratchFolders);

  /** Runs a step in a separate process; returns the signal that ended it. */
  async function run(step: "provision" | "register", failpoint: string): Promise<string | null> {
    const environment = { ...process.env, SWARMKEEP_FAILPOINT: failpoint };
    const started = spawn(process.execPath, [...BUILT_SOURCES, child, folder, step, String(COUNT)], {
      env: environment,
      stdio: ["ignore", "inherit", "inherit"],
    });
    const [code, signal] = (await once(started, "close")) as [number | null, string | null];
    if (signal === null) expect(code).to.equal(0);
    return signal;
  }

  /** Expects the batch, all files of all devices, and for some that their secrets match the manifest. */
  async function expectWhole(fleets: readonly number[]): Promise<void> {
    const batch = await openBatchFolder(join(batches, BATCH));
    expect(await readdir(batches)).to.deep.equal([BATCH]);
    const records = await batch.records();
    for (let position = 0; position < COUNT; position++) {
      const file = (name: string): string => batch.file("devices", String(position), name);
      // Decoding checks the path to the manifest's root.
      const { enrolment } = await readProvisioning(file("provisioning.json"));
      expect(fleets).to.include(enrolment.fleetId);
      expect(enrolment.key).to.deep.equal(decodeRecord(records, position).key);
      if (OPENED.includes(position)) {
        expect(manifestKeyOf(await readDelivery(file, PASSPHRASE))).to.deep.equal(enrolment.key);
      }
    }
  }

  for (const failpoint of ["file-group.after-write:20", "file-group.after-sync", "batch.before-rename"]) {
    it(`has no batch, and creates it when the command is repeated: ${failpoint}`, async () => {
      expect(await run("provision", failpoint)).to.equal("SIGKILL");
      expect(await readdir(batches)).not.to.include(BATCH);
      await runStep(folder, "provision", COUNT);
      await expectWhole([0]);
    });
  }

  it("has the whole batch: batch.after-rename", async () => {
    expect(await run("provision", "batch.after-rename")).to.equal("SIGKILL");
    await expectWhole([0]);
  });

  for (const failpoint of ["file-group.before-rename", "file-group.after-rename:20"]) {
    it(`has old or new files of every device, and new ones when the command is repeated: ${failpoint}`, async () => {
      await runStep(folder, "provision", COUNT);
      expect(await run("register", failpoint)).to.equal("SIGKILL");
      await expectWhole([0, 9]);
      await runStep(folder, "register", COUNT);
      await expectWhole([9]);
      const files = await readdir(join(batches, BATCH), { recursive: true });
      expect(files.filter((name) => name.endsWith(".tmp"))).to.deep.equal([]);
    });
  }
});
