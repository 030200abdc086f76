/** A mesh file without a ledger, for code that reads none. */
import { type MeshFile, fingerprintOf } from "../../../src/base/runtime/mesh-file.js";
import { makeRoot } from "../../ca/core/fixtures.js";

const rootCertificate = await makeRoot();

export const TEST_MESH: MeshFile = {
  meshId: new Uint8Array(32).fill(7),
  chainId: 31337n,
  anchor: "0x5FbDB2315678afecb367f032d93F642f64180aa3",
  deployedBlock: 12,
  rpc: ["http://127.0.0.1:9"],
  ownNode: true,
  rootCertificate,
  rootFingerprint: fingerprintOf(rootCertificate),
};
