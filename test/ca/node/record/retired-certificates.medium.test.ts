/** Which entries of real records, after re-keys and handovers, confirm a certificate of the first group keys. */
import { expect } from "chai";

import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import type { CertificateFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { retiredCertificates } from "../../../../src/ca/node/record/retired-certificates.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { NOW, RULES, RecordMesh, factsOf } from "./record-mesh.js";

const [INDEX, DAY] = [7, 86_400];
const genuine = factsOf(INDEX, 0);
const forged: CertificateFacts = { ...factsOf(INDEX, 1), key: { type: KEY_TYPE.ed25519, bytes: new Uint8Array(32) } };

describe("the record after two re-keys with new members", () => {
  let mesh: RecordMesh;
  withoutDiskSynchronisation();
  beforeEach(async () => {
    mesh = await RecordMesh.found(12);
    await mesh.sign([1, 2, 3], INDEX);
  });
  after(removeScratchFolders);

  async function rekeyAndHandOver(numbers: readonly number[]): Promise<void> {
    mesh.time.set(mesh.time.now() + 100_000 * DAY);
    const since = mesh.time.now() / 1000;
    mesh.successions.set(++mesh.generation, { since: BigInt(since) });
    await mesh.rotate(numbers);
    await mesh.settled(numbers);
    for (const number of numbers) await mesh.at(number).issued.tidy(since, RULES);
  }

  /** Returns the distinct answers of the last committee. */
  async function verdictsOn(facts: CertificateFacts): Promise<string[]> {
    const verdicts = [9, 10, 11, 12].map((number) => {
      const { status, issued, inheritance: coverage } = mesh.at(number);
      const known = { projection: status.projection, certificates: issued.certificates, coverage };
      const retired = retiredCertificates({ ...known, replication: { isPending: false }, provenClassOf: () => 0 });
      return codeOf(() => retired.confirm({ ...facts, index: INDEX, generation: 1, deviceClass: 0 }));
    });
    return [...new Set(await Promise.all(verdicts))];
  }

  it("members confirm a device's key after months, but no key that one member of each committee has invented", async () => {
    await mesh.sign([4], INDEX, 1, forged);
    await rekeyAndHandOver([5, 6, 7, 8]);
    await mesh.sign([8], INDEX, 1, { ...forged, notBefore: NOW + 100 * DAY });
    await rekeyAndHandOver([9, 10, 11, 12]);
    expect([await verdictsOn(genuine), await verdictsOn(forged)]).to.deep.equal([["done"], ["generation-old"]]);
  });

  it("members confirm no key for which only one honest member has signed beside a dishonest one", async () => {
    await mesh.sign([3, 4], INDEX, 1, forged);
    await rekeyAndHandOver([5, 6, 7, 8]);
    await rekeyAndHandOver([9, 10, 11, 12]);
    expect([await verdictsOn(genuine), await verdictsOn(forged)]).to.deep.equal([["done"], ["generation-old"]]);
  });
});
