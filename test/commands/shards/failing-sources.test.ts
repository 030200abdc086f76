/** The commands that check a claim, while the ledger or the validator that they ask fails. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { SAMPLE_POLICY } from "../../attestation/sample-policy.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { hex } from "../../ca/core/fixtures.js";
import { EXIT } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { JOINT_SIGNATURES, type JointCase } from "../../docs/vectors/file.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { sealedJointly } from "../../sealing/joint-data.js";
import { ownerKey } from "../../shards/joint/samples.js";

/** `@name` is a file of the test, and `VALIDATOR` a server that supplies no bundle. */
const LINES = [
  "shards verify @message --signature @signature --fleet 1 --used @written --mesh @mesh",
  "shards verify @message --signature @signature --fleet 1 --used @written VALIDATOR",
  "shards open @sealed --key @key --fleet 1 --out @written VALIDATOR",
  "shards owner-key --out @written VALIDATOR",
  "shards check-key @key --mesh @mesh",
  "shards check-key @key --mesh @mesh --fleet 1",
  "attest verify @message --device 1 --policy @policy VALIDATOR",
  "attest verify-claims @message --device 1 --policy @policy VALIDATOR",
  `anonymous verify @message --policy @policy --session-key ${"00".repeat(16)} --challenge ${"00".repeat(16)} VALIDATOR`,
];

describe("a check of a claim whose source fails", () => {
  let folder: string;
  let failing: Served;
  const file = (name: string): string => join(folder, name);
  const { message, signature, rootFingerprint } = JOINT_SIGNATURES[0] as JointCase;

  before(async () => {
    folder = await scratchFolder();
    failing = await serve({ request: () => Promise.reject(new Error("the node is broken")) });
    await writeMeshFile(file("mesh"), { ...TEST_MESH, rpc: [failing.url], ownNode: true });
    const key = ownerKey.export({ format: "pem", type: "pkcs8" });
    const files = { message, signature, key, sealed: await sealedJointly(), policy: SAMPLE_POLICY };
    for (const [name, content] of Object.entries(files)) await writeFile(file(name), content, { mode: 0o600 });
  });
  after(async () => {
    await failing.close();
    await removeScratchFolders();
  });

  it("no command accepts a claim or writes its output while its ledger or validator fails", async () => {
    const validator = `--validator ${new URL(failing.url).host} --root ${hex(rootFingerprint)}`;
    for (const line of LINES) {
      const words = line.replace("VALIDATOR", validator).split(" ");
      const given = words.map((word) => (word.startsWith("@") ? file(word.slice(1)) : word));
      const { code, stderr } = await swarmkeepInProcess([...given, "--data", file("verifier")]);
      expect([code, existsSync(file("written"))], `${line}: ${stderr}`).to.deep.equal([EXIT.network, false]);
    }
  });
});
