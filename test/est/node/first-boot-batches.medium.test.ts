import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { decodeCbor } from "../../../src/base/encoding/cbor.js";
import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { COSE_ALG, JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { proofOfCode } from "../../../src/ca/client/provisioning/code-proof.js";
import { encodeEnrolmentCodes, hashOfCode, hashOfCodeList } from "../../../src/ca/core/enrolment-codes.js";
import { encodeFirstBootProof } from "../../../src/ca/core/first-boot-batch.js";
import { NO_KEY, firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import type { RegisteredDevice } from "../../../src/ca/core/issuance-rules.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type EnrolRequest, REQUEST_KIND, signRequest } from "../../../src/ca/core/request.js";
import { issue } from "../../../src/ca/node/issuing/agent-requests.js";
import { registeredDevice } from "../../../src/ca/node/issuing/issuing.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, meshId, seed } from "../../ca/core/fixtures.js";
import { callRoute } from "../../ca/node/four-members.js";
import { RecordMesh, holder } from "../../ca/node/replication/record-mesh.js";
import { codeOf } from "../../errors.js";
import { applierTo } from "../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { BASE, FLEET, SCOPE, context, plainRequest, registrar } from "./est-world.js";
import { tightenAt } from "./tightening.js";

/** The fleet's first batch lists keys. This second one is a first-boot batch. */
const entry = { base: 1_024, salt: seed("salt"), deviceClass: 0, key: NO_KEY };
const [LISTED, UNLISTED] = [BASE, entry.base + 1];
const tree = new ManifestTree(Buffer.concat([entry.base, UNLISTED].map((index) => manifestLeaf({ ...entry, index }))));
const proof = { ...entry, path: tree.path(0) };
const csr = await plainRequest(holder);

describe("first-boot codes in a tightened fleet", () => {
  let mesh: RecordMesh;
  withoutDiskSynchronisation();
  const services = () => mesh.committee.map((number) => mesh.at(number).est);

  beforeEach(async () => {
    mesh = await RecordMesh.found([1, 2, 3, 4]);
    const batch = { fleetId: 1n, batch: 1n, manifestRoot: hexlify(tree.root()), base: BigInt(entry.base), count: 2n };
    applierTo(mesh.world.signingStatus.projection)("fleets", "BatchAppended", batch);
    await tightenAt(mesh.world, services());
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  /** Signs a code with the registrar's key, without the checks of its commands. */
  async function give(index: number, characters: string, keyHash: Uint8Array): Promise<void> {
    const codes = [{ index, codeHash: hashOfCode(characters), keyHash, deviceClass: 0, scope: SCOPE }];
    const values = { fleetId: FLEET, expiry: NOW + 600, codesHash: hashOfCodeList(codes, undefined) };
    const digest = statementDigest(context.separators.fleets, "EnrolmentCodes", values);
    const signature = getBytes(registrar.signingKey.sign(digest).serialized);
    for (const est of services()) await est.codes.take(encodeEnrolmentCodes({ ...values, codes, signature }));
  }

  /** Returns the outcomes of an attestation's check of the code, and of an enrolment. */
  async function byAgent(index: number, path = proof.path): Promise<string[]> {
    const [{ world }, { ticket, signer }] = [mesh, proofOfCode(meshId, `code ${index}`)];
    await give(index, ticket, firstBootKeyHash(NOW + 600, signer.key));
    const batch = registeredDevice(world.signingStatus.projection, index) as RegisteredDevice;
    const [binding, codes] = [new Uint8Array(32), mesh.at(1).est.firstBoot];
    const slot = { period: Math.floor(NOW / 3_600), k: 0, notBefore: NOW, expires: NOW + 600 };
    const request: EnrolRequest = {
      ...slot,
      kind: REQUEST_KIND.enrol,
      index,
      scope: SCOPE,
      ticket,
      key: holder.key,
      algorithm: COSE_ALG.bls,
      channelBinding: binding,
      csr,
      keyProof: undefined,
      joinMethod: JOIN_METHOD.csr,
      enrolment: { ...proof, ...batch, root: batch.manifestRoot, key: signer.key, path },
    };
    const signed = await signRequest(request, signer, context.separators.anchor);
    return [
      await codeOf(codes.expectOpen(ticket, request, request.enrolment)),
      await codeOf(issue({ ...world.issuing, codes }, signed, { binding, device: undefined })),
    ];
  }

  async function byEst(index: number): Promise<string> {
    const code = { index, characters: `code-${index}` };
    await give(index, code.characters, firstBootKeyHash(NOW + 600));
    return codeOf(mesh.at(mesh.committee[0] as number).est.enrol(csr, { code }, new AbortController().signal));
  }

  const upload = (base: number) =>
    mesh.at(1).request(CA_PATH.firstBootBatches, encodeFirstBootProof({ ...proof, base }));

  it("refuses the registrar's first-boot code for an agent whose key the manifest lists", async () => {
    expect(await byAgent(LISTED)).to.deep.equal(["not-first-boot", "not-first-boot"]);
  });

  it("enrols an agent that proves its batch, and keeps the code of an earlier agent until its update", async () => {
    expect(await byAgent(UNLISTED, new Uint8Array())).to.deep.equal(["not-first-boot", "not-first-boot"]);
    expect(await byAgent(UNLISTED)).to.deep.equal(["done", "done"]);
  });

  it("passes one signer's use of an agent's code on to new members, which take it for that key only", async () => {
    await byAgent(UNLISTED);
    await mesh.rotate([5, 6, 7, 8]);
    const { ticket } = proofOfCode(meshId, `code ${UNLISTED}`);
    for (const { firstBoot } of services()) {
      const open = (key: DeviceKey) => codeOf(firstBoot.expectOpen(ticket, { index: UNLISTED, key }, proof));
      expect([await open(holder.key), await open(NO_KEY)]).to.deep.equal(["done", "code-used"]);
    }
  });

  it("refuses the registrar's code for any key for a device whose key the manifest lists", async () => {
    await upload(entry.base);
    expect(await codeOf(upload(LISTED))).to.equal("not-listed");
    expect(await codeOf(upload(UNLISTED))).to.equal("unknown-device");
    expect(await byEst(LISTED)).to.equal("not-first-boot");
  });

  it("new members know the class of a proven batch, and of no other, and list it for programs of 0.7.0", async () => {
    await upload(entry.base);
    await mesh.rotate([5, 6, 7, 8]);
    const { retired, firstBootBatches } = mesh.at(5).est;
    expect([UNLISTED, LISTED].map((index) => retired.classOf(index))).to.deep.equal([entry.deviceClass, undefined]);
    const route = firstBootBatches.listRoute(
      () => undefined,
      async () => undefined,
    );
    const listed = await callRoute([route], "GET", `${CA_PATH.firstBootBatches}/0`);
    expect(decodeCbor(listed, "batches")).to.deep.equal([entry.base]);
  });

  it("enrols an EST client once its batch is proven, also at new members", async () => {
    expect(await byEst(UNLISTED)).to.equal("not-first-boot");
    await upload(entry.base);
    await mesh.rotate([5, 6, 7, 8]);
    expect(await byEst(UNLISTED)).to.equal("done");
  });
});
