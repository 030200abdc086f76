/** `attest verify` takes the policy from its user or from the ledger, never from the machine. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import {
  type AttestationRecord,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { encodeBundle } from "../../../src/ca/core/bundle.js";
import { ENCODED_POLICY, SAMPLE_POLICY } from "../../attestation/sample-policy.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import {
  ed25519Holder,
  externalAad,
  groupSign,
  hex,
  makeCrossCertificate,
  makeRoot,
  rootHolder,
  seed,
} from "../../ca/core/fixtures.js";
import { EXIT, type Outcome, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { withLog } from "../../contracts/attestation-log-fixture.js";
import { FIRST_BATCH } from "../../contracts/move-fixture.js";
import { type Served, serve } from "../../ledger/support/serve.js";

const OWN = { policy: seed("the machine's own policy") };

describe("attest verify", () => {
  let folder: string;
  let pinned: string;
  let served: Served;
  let isLedgerDown = false;
  let made: Awaited<ReturnType<typeof withLog>>;
  const file = (name: string): string => join(folder, name);
  const [device, policy, log] = [() => "--device=7", () => `--policy=${file("policy")}`, () => `--log=${file("mesh")}`];

  /** Mines single blocks, since those of a leap have no state to prove. */
  async function finalise(): Promise<void> {
    for (let i = 0; i < 3; i++) await made.mesh.on.networkHelpers.mine();
  }

  /** Verifies a passing record of device 7 under `SAMPLE_POLICY`, with these changes. */
  async function verify(changes: Partial<AttestationRecord>, ...words: string[]): Promise<Outcome> {
    const issued = Math.floor(Date.now() / 1000);
    const subject = { generation: 1, index: 7, key: ed25519Holder().key, kind: 1, nonce: seed("nonce") };
    const verdict = { reason: 0, detail: "", measurements: seed("measured"), policy: sha256(ENCODED_POLICY) } as const;
    const payload = attestationPayload({ ...subject, ...verdict, issued, expires: issued + 3_600, ...changes });
    const signature = groupSign(COSE_ALG.bls, attestationToSign(externalAad, payload));
    await writeFile(file("record"), encodeAttestationRecord(payload, signature));
    const trust = ["--bundle", file("bundle"), "--root", pinned, "--data", file("verifier")];
    return swarmkeepInProcess(["attest", "verify", file("record"), ...trust, ...words]);
  }

  before(async () => {
    folder = await scratchFolder();
    const now = Math.floor(Date.now() / 1000);
    const times = { notBefore: now - 86_400, notAfter: now + 86_400 };
    const root = await makeRoot(rootHolder, times);
    const crossCertificates = [await makeCrossCertificate(root, { generation: 1 }, times)];
    await writeFile(file("bundle"), encodeBundle({ root, crossCertificates, committeeList: undefined }));
    await writeFile(file("policy"), SAMPLE_POLICY);
    pinned = hex(sha256(root));
    made = await withLog(await network.create());
    const { mesh } = made;
    served = await serve({
      request: (call) =>
        isLedgerDown ? Promise.reject(new Error("the node is broken")) : mesh.on.provider.request(call),
    });
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
    const ledger = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    await writeMeshFile(file("mesh"), { ...ledger, attestationLog: await made.log.getAddress() });
    await writeMeshFile(file("mesh without log"), ledger);
    await finalise();
  });
  after(async () => {
    await served.close();
    await removeScratchFolders();
  });

  it("`attest verify` accepts only a pass of the named device under the named policy", async () => {
    expect((await verify({}, device(), policy())).stdout).to.match(/^accepted[^]*\nNot checked: .* revoked/);
    expectSentence(await verify(OWN, device(), policy()), "refused", "other-policy");
    expectSentence(await verify({ index: 8 }, device(), policy()), "refused", "other-device");
    expectSentence(await verify({ issued: 1, expires: 2 }, device(), policy()), "refused", "expired");
    const failed = await verify({ reason: 4, detail: "pcr7" }, device(), policy());
    expectSentence(failed, "refused", "not-attested");
    expect(failed.stderr).to.contain("pcr7 does not have an approved value");
  });

  it("`attest verify` accepts nothing without a device, or without a policy and a ledger", async () => {
    expectSentence(await verify(OWN, device()), "usage", "policy-missing");
    for (const words of [
      [],
      [policy()],
      [log()],
      ["--device=", policy()],
      [device(), "--policy="],
      [device(), "--log="],
    ]) {
      const { code, stdout } = await verify({}, ...words);
      expect([code === 0, stdout], words.join(" ")).to.deep.equal([false, ""]);
    }
  });

  it("`attest verify --log` takes the policy of the device's fleet, and refuses a fleet without one", async () => {
    expectSentence(await verify(OWN, device(), log()), "refused", "no-policy");
    await made.log.connect(made.mesh.registrar).changePolicy(1, ENCODED_POLICY);
    await finalise();
    expectSentence(await verify(OWN, device(), log()), "refused", "other-policy");
    expectSentence(await verify({ reason: 2 }, device(), log()), "refused", "not-attested");
    expectSentence(await verify({ index: 99_999 }, "--device=99999", log()), "refused", "unknown-device");
    // The last check, since this log has no batch.
    expectSentence(await verify({}, device(), log()), "refused", "not-logged");
    expectSentence(await verify({}, device(), `--log=${file("mesh without log")}`), "usage", "no-attestation-log");
    await made.mesh.revocations.connect(made.mesh.registrar).hold(FIRST_BATCH, [0], [1n << 7n]);
    expectSentence(await verify({}, device(), log()), "refused", "revoked");
    isLedgerDown = true;
    expect(await verify({}, device(), policy(), log())).to.include({ code: EXIT.network, stdout: "" });
  });
});
