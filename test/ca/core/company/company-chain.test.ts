/** What validators and agents require of a company chain, even if the root key has signed it. */
import { expect } from "chai";

import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import {
  type CompanyChainFields,
  companyChainKind,
  createCompanyChain,
} from "../../../../src/ca/core/company/company-chain.js";
import { checkedCompanyPath } from "../../../../src/operator/company/company-checks.js";
import { codeOf } from "../../../errors.js";
import { mutate, numbers } from "../../../fuzz-inputs.js";
import { NOW, makeRoot, meshId, rootHolder, seed } from "../fixtures.js";
import { companyHolder, madeCompanyChain } from "./made-company.js";

const root = decodeX509Certificate(await makeRoot(), "root");
const chain = await madeCompanyChain({ now: NOW, roots: [root] });
const { verify } = companyChainKind({ meshId, rootCertificate: root.encoded }, nativeSignatures);

describe("a company chain", () => {
  it("needs the root's signature, this mesh, a whole path, and links by the certified key", async () => {
    const outcome = async (changes: Partial<CompanyChainFields>, { sign } = rootHolder) => {
      const { encoded } = await createCompanyChain({ ...chain, ...changes }, sign);
      return codeOf(() => verify(encoded));
    };
    const foreign = await madeCompanyChain({ now: NOW, roots: [root], holder: companyHolder });
    expect(verify(chain.encoded).links).to.deep.equal(chain.links);
    expect([
      await outcome({}, companyHolder),
      await outcome({ meshId: seed("other mesh") }),
      await outcome({ path: chain.path.slice(0, 1) }),
      await outcome({ path: [] }),
      await outcome({ links: foreign.links }),
      await outcome({ crl: foreign.crl }),
    ]).to.deep.equal(["bad-signature", "wrong-mesh", "wrong-kind", "malformed", "bad-signature", "malformed"]);
  });

  it("is refused with a typed error if a certificate is damaged", async () => {
    const below = numbers(1);
    const mesh = { meshId, roots: [root], issuers: [], spaces: [] } as const;
    for (let round = 0; round < 200; round++) {
      const path = chain.path.map((one, i) =>
        i === round % 2 ? { ...one, encoded: mutate(one.encoded, below) } : one,
      );
      const { encoded } = await createCompanyChain({ ...chain, path }, () => new Uint8Array(64).fill(1));
      const files = path.map((one) => ({ name: "file", content: one.encoded }));
      const anySigner = { ...nativeSignatures, verifyP256: () => true };
      for (const read of [
        () => checkedCompanyPath(files, mesh, NOW),
        () => companyChainKind({ meshId, rootCertificate: root.encoded }, anySigner).verify(encoded),
      ]) {
        // A change that no check reads, such as in the company root's own signature, may pass.
        try {
          read();
        } catch (error) {
          expect(error).to.be.instanceOf(SwarmkeepError);
        }
      }
    }
  });
});
