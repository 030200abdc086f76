/**
 * `fleet provision` of 10,000 devices whose keys are generated here, without its calls to the ledger: keys, manifest, and
 * three files for each device, which all survive a power failure at the end. Time in which other programs had all
 * processors is not counted.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { provisionBatch } from "../../src/fleet/factory.js";
import type { MeshFile } from "../../src/base/runtime/mesh-file.js";
import { openSealer } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import type { OffchainFigure } from "../figure.js";
import { undisturbedSeconds } from "./processor-time.js";

const DEVICES = 10_000;
const MESH: MeshFile = {
  meshId: new Uint8Array(32).fill(7),
  chainId: 31_337n,
  anchor: `0x${"11".repeat(20)}`,
  deployedBlock: 0,
  rpc: ["http://127.0.0.1:8545"],
  ownNode: true,
  rootCertificate: new Uint8Array(300),
  rootFingerprint: new Uint8Array(32).fill(9),
};

export const provisionedPerSecond: OffchainFigure = {
  operation: "provisionedPerSecond",
  unit: "devices/s, a batch of 10,000 with keys generated here and all files on the disk, not counting waits for a processor",
  goal: 1_000,
  atLeast: true,
  best: undefined,
  source: undefined,
  async measure() {
    const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
    try {
      const sealer = await openSealer(join(folder, "seal.json"), "registrar");
      const took = await undisturbedSeconds(async () => {
        await provisionBatch(join(folder, "batches", "first"), {
          mesh: MESH,
          lots: [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: DEVICES }],
          base: 256,
          deviceClass: 0,
          scope: "geo:u33d",
          lifetimeSeconds: 86_400,
          periodSeconds: 3_600,
          validators: ["validator.example:7443"],
          accounts: [],
          devicePassphrase: "devices",
          sealer,
        });
      });
      return DEVICES / took;
    } finally {
      await rm(folder, { recursive: true });
    }
  },
};
