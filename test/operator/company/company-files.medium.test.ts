import { generateKeyPairSync } from "node:crypto";

import { expect } from "chai";

import { decodeX509Certificate, distinguishedName } from "../../../src/base/encoding/x509/x509.js";
import { checkedCompanyPath } from "../../../src/operator/company/company-checks.js";
import { EXPIRED, certified, crlOf, formsOf, joined, pkcs7 } from "../../base/encoding/files/made-files.js";
import { NOW, makeRoot, meshId, rootHolder } from "../../ca/core/fixtures.js";

const LATER = { notAfter: 2 * NOW + 1 };

describe("the files of a company's CA", () => {
  let own: Uint8Array, middle: Uint8Array, top: Uint8Array, meshRoot: Uint8Array;
  before(async () => {
    own = await certified("mesh", "middle", 2, { key: rootHolder.key });
    [middle, top, meshRoot] = await Promise.all([
      certified("middle", "top", 3),
      certified("top", "top", 4),
      makeRoot(),
    ]);
  });
  function pathIn(...parts: Uint8Array[]): Uint8Array[] {
    const mesh = { meshId, roots: [decodeX509Certificate(meshRoot, "root")] as const, issuers: [], spaces: [] };
    return checkedCompanyPath([{ name: "given", content: joined(...parts) }], mesh, NOW).map(({ encoded }) => encoded);
  }
  function withP521(name: string): Promise<Uint8Array> {
    const bytes = generateKeyPairSync("ec", { namedCurve: "P-521" }).publicKey.export({ type: "spki", format: "der" });
    return certified(name, name, 9, { key: { type: "p384", bytes } });
  }

  it("finds the company's path among twins, cross-certificates and strangers, in every form", async () => {
    const others = await Promise.all([
      withP521("stranger"),
      certified("middle", "top", 3, EXPIRED),
      certified("middle", "top", 3, { ...LATER, notBefore: NOW + 86_400 }),
      certified("top", "absent", 9, LATER),
      certified("top", "top", 1, LATER),
    ]);
    for (const [form, content] of formsOf([top, ...others, own, middle, top], [await crlOf("top", "mesh")]))
      expect(pathIn(content), form).to.deep.equal([own, middle, top]);
  });

  it("calls a root with a short path length unusable, whichever CA has signed", async () => {
    const rest = await Promise.all([
      certified("top", "top", 1),
      certified("middle", "top", 0),
      certified("top", "absent", 9, LATER),
    ]);
    for (const signed of [own, await certified("mesh", "top", 2, { key: rootHolder.key })])
      expect(() => pathIn(signed, ...rest)).to.throw('the root "CN=top" is unusable: it has the path length 1');
  });

  it("says why an issuer with the right name does not count", async () => {
    const subject = distinguishedName("top");
    subject[subject.length - 5] = 0x13;
    const [printable, large] = [await certified("top", "top", 4, { subject, issuer: subject }), await withP521("top")];
    expect(() => pathIn(own, middle, printable)).to.throw("another string type");
    expect(() => pathIn(own, middle, large)).to.throw("object 3: the public key has the type");
  });

  it("refuses a path that a CRL beside it revokes", async () => {
    const content = pkcs7([own, middle, top], [await crlOf("top", "middle")]);
    expect(() => pathIn(content)).to.throw(/"CN=middle" .* is revoked/);
  });

  it("finds the root among CAs that certify each other", async () => {
    const ring = [3, 4, 5, 6, 7].flatMap((length) => [
      certified("middle", "top", length, LATER),
      certified("top", "middle", length, LATER),
    ]);
    const path = pathIn(own, top, ...(await Promise.all(ring)));
    expect(path.slice(2)).to.deep.equal([top]);
  });

  it("ends the search among too many paths", async () => {
    const twins = Array.from({ length: 16 }, (_, at) => [
      certified("middle", "top", at),
      certified("top", "absent", at),
    ]);
    const all = await Promise.all(twins.flat());
    expect(() => pathIn(own, ...all)).to.throw("within 256 tries");
  });
});
