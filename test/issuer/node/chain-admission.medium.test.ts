/** A thief of the root key and member 4 offer chains to validators that have none of that key yet. */
import { join } from "node:path";

import { expect } from "chai";

import { RemoteError } from "../../../src/base/net/error-body.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { type IssuerChain, createIssuerChain } from "../../../src/issuer/core/chain.js";
import { CHAIN_PATH } from "../../../src/ca/core/roots/document-paths.js";
import { approvalCode, chainKind } from "../../../src/issuer/core/chain-kind.js";
import { approveP256Root } from "../../../src/issuer/node/chain-admission.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { NOW, meshId } from "../../ca/core/fixtures.js";
import { madeChain, madeRoot } from "../core/made-chain.js";
import { RecordMesh, away, root, trust } from "../../ca/node/replication/record-mesh.js";

describe("validators without an issuer chain of the root key in force", () => {
  let mesh: RecordMesh;
  beforeEach(async () => void (mesh = await RecordMesh.found([1, 2, 3, 4])));
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const made = async (sequence: number, rootSeed = 2, sign = root.sign) =>
    (await madeChain({ meshId, now: NOW, sequence, rootSeed, sign })).chain;
  const offer = (number: number, { encoded }: IssuerChain) =>
    codeOf(mesh.at(number).request(CHAIN_PATH.chain, encoded));
  const sequences = (...numbers: number[]) => numbers.map((one) => mesh.at(one).chain.current()?.sequence);
  const corrupt = ({ encoded }: IssuerChain) => mesh.at(4).chainRecords.merge([encoded], NOW, "own");

  it("take no other P-256 root and no earlier CRL from a client or a member, before or after a rotation", async () => {
    const [good, forged] = [await made(2), await made(9, 66)];
    const stale = await createIssuerChain({ ...(await made(1)), sequence: 9 }, root.sign);
    for (const number of [1, 2]) expect(await offer(number, good)).to.equal("done");
    await corrupt(forged);
    // Only the corrupt member and member 3, which has no chain, answer at first.
    mesh.network = ({ to, answer }) => (to < 3 ? Promise.reject(away()) : answer());
    await mesh.follow(5);
    expect([await offer(5, forged), ...sequences(5)]).to.deep.equal(["not-approved", undefined]);
    mesh.network = ({ path, answer }) => (path.startsWith(CHAIN_PATH.chain) ? answer() : Promise.reject(away()));
    expect([await offer(3, forged), await offer(5, stale)]).to.deep.equal(["not-approved", "not-approved"]);
    await mesh.rotate([5, 6, 7, 8]);
    expect(await offer(6, forged)).to.equal("not-approved");
    mesh.network = ({ answer }) => answer();
    await mesh.pass(5, 5);
    expect(sequences(3, 5, 6, 7, 8).filter((one) => one !== undefined)).to.deep.equal([2, 2, 2, 2]);
  });

  it("take a later certificate of an issuer from the root key alone, but no earlier one", async () => {
    const outcomes = [];
    for (const [i, revision] of [0, 1, 0, 1, 3, 2].entries()) {
      const { chain } = await madeChain({ meshId, now: NOW, sequence: i + 1, revision, sign: root.sign });
      outcomes.push(await offer(1, chain));
    }
    expect(outcomes).to.deep.equal(["done", "done", "root-forged", "done", "done", "root-forged"]);
  });

  it("keep a chain although an outdated one with a higher number was checked before it was stored", async () => {
    await offer(1, await made(1));
    const chainOf = async (sequence: number, revision: number) =>
      (await madeChain({ meshId, now: NOW, sequence, revision, sign: root.sign })).chain.encoded;
    const store = mesh.at(1).chainRecords;
    await Promise.allSettled([await chainOf(2, 1), await chainOf(3, 0)].map((encoded) => store.put([encoded])));
    expect(sequences(1)).to.deep.equal([2]);
  });

  it("take no first chain on the word of members that pose as too old for its route", async () => {
    const notFound = new RemoteError("no such route", { status: 404, kind: "refused", code: "not-found", advice: "" });
    mesh.network = () => Promise.reject(notFound);
    expect(await offer(1, await made(1))).to.equal("not-approved");
  });

  it("take the mesh's first chain although f members are silent or serve another", async () => {
    await corrupt(await made(9, 66));
    expect(await offer(1, await made(1))).to.equal("done");
    await mesh.stop(4);
    expect(await offer(2, await made(1))).to.equal("done");
  });

  it("take another P-256 root from a new root key only if an honest operator has approved it", async () => {
    for (const number of [1, 2, 3, 4]) await offer(number, await made(1));
    const next = await madeRoot(7, NOW);
    Object.assign(mesh.trust, { rootCertificate: next.certificate.encoded, replacedRoots: [trust.rootCertificate] });
    const [forged, wanted] = [await made(9, 66, next.sign), await made(2, 3, next.sign)];
    const emptied = await createIssuerChain({ ...(await made(1)), issuers: [] }, next.sign);
    await corrupt(forged);
    const code = approvalCode(chainKind(mesh.trust, nativeSignatures).verify(wanted.encoded));
    for (const number of [1, 2]) await approveP256Root(join(mesh.pathOf(number), "approvals"), code);
    await mesh.pass(60);
    expect([await offer(1, forged), await offer(1, emptied)]).to.deep.equal(["not-approved", "not-approved"]);
    const outcomes = [];
    for (const number of [3, 1, 2, 3]) outcomes.push(await offer(number, wanted));
    expect(outcomes).to.deep.equal(["not-approved", "done", "done", "done"]);
  });

  it("take the same P-256 root from a new root key at once", async () => {
    await offer(1, await made(1));
    const next = await madeRoot(7, NOW);
    Object.assign(mesh.trust, { rootCertificate: next.certificate.encoded, replacedRoots: [trust.rootCertificate] });
    mesh.network = () => Promise.reject(away());
    expect(await offer(1, await made(2, 2, next.sign))).to.equal("done");
  });
});
