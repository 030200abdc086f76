/** Verification of the issuer chain and of a root's CRL. */
import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { derBitString, derSequence } from "../../../src/base/encoding/der.js";
import { signatureAlgorithm } from "../../../src/base/encoding/public-key-info.js";
import {
  isIssuedBy,
  encodeTbsCertificate,
  decodeX509Certificate,
  encodeX509Certificate,
  caExtensions,
} from "../../../src/base/encoding/x509/x509.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import {
  type CertifiedIssuer,
  type IssuerChainFields,
  createIssuerChain,
  verifyIssuerChain,
} from "../../../src/issuer/core/chain.js";
import { createRootCrl, verifyRootCrl } from "../../../src/ca/core/roots/root-crl.js";
import { codeOf, codeOfCall } from "../../errors.js";
import { madeChain, madeRoot, plainKey } from "./made-chain.js";
import { expectDeviceKey } from "../../../src/base/encoding/certified-key.js";

const now = 1_800_000_000;
const meshId = new Uint8Array(32).fill(7);

describe("the issuer chain", () => {
  let made: Awaited<ReturnType<typeof madeChain>>;
  let issuer: CertifiedIssuer;
  before(async () => {
    made = await madeChain({ meshId, now, wanted: 2 });
    issuer = made.chain.issuers[0] as CertifiedIssuer;
  });
  const verdict = (encoded: Uint8Array, trust = made.trust): string =>
    codeOfCall(() => verifyIssuerChain(encoded, trust, nativeSignatures));
  const signed = async (changes: Partial<IssuerChainFields>, sign = made.first.sign): Promise<string> =>
    verdict((await createIssuerChain({ ...made.chain, ...changes }, sign)).encoded);

  it("verifies an issuer chain that the first root signed without issuing its certificates", () => {
    expect(verifyIssuerChain(made.chain.encoded, made.trust, nativeSignatures)).to.deep.equal(made.chain);
    for (const certificate of [made.chain.root, issuer.certificate]) {
      expect(isIssuedBy(certificate, made.first.certificate, nativeSignatures)).to.equal(false);
    }
  });

  it("normalises an issuer chain or root CRL whose ECDSA signature has a negated s", async () => {
    const negated = (signature: Uint8Array) => {
      const { r, s } = p256.Signature.fromBytes(signature);
      return new p256.Signature(r, p256.Point.Fn.neg(s));
    };
    const other = await createIssuerChain(made.chain, (message) => negated(made.first.sign(message)).toBytes());
    expect(verifyIssuerChain(other.encoded, made.trust, nativeSignatures).encoded).to.deep.equal(made.chain.encoded);

    const { root, rootCrl } = made.chain;
    let list: Uint8Array = new Uint8Array();
    await createRootCrl(rootCrl, root, (tbs) => {
      const signature = made.second.sign(tbs);
      list = derSequence(
        tbs,
        signatureAlgorithm(expectDeviceKey(root.key).type),
        derBitString(negated(signature).toBytes("der")),
      );
      return signature;
    });
    expect(verifyRootCrl(list, root, nativeSignatures).encoded).to.deep.equal(rootCrl.encoded);
  });

  it("refuses an issuer chain unless the first root signed exactly these bytes for this mesh", async () => {
    const { encoded } = made.chain;
    for (let at = 0; at < encoded.length; at += 7) {
      expect(verdict(encoded.with(at, (encoded[at] as number) ^ 1)), `byte ${at}`).to.be.oneOf([
        "bad-signature",
        "malformed",
      ]);
    }
    expect(verdict(encoded, { ...made.trust, meshId: new Uint8Array(32) })).to.equal("wrong-mesh");
    expect(await signed({}, made.second.sign)).to.equal("bad-signature");
    const [body] = decodeCbor(encoded, "chain") as [Uint8Array];
    expect(verdict(encodeCbor([body, made.first.sign(body)]))).to.equal("bad-signature");
    expect(verdict(new Uint8Array(40_000))).to.equal("malformed");
  });

  it("refuses a correctly signed issuer chain whose contents are inconsistent", async () => {
    const { rootCrl, root } = made.chain;
    const stranger = await madeRoot(3, now);
    const entries = [{ serial: issuer.certificate.serial, revoked: now, reason: "compromised" } as const];
    const strangers = await createRootCrl(rootCrl, stranger.certificate, stranger.sign);
    expect({
      firstRoot: await signed({ root: made.first.certificate }),
      otherList: await signed({ rootCrl: strangers }),
      forgedList: await signed({ rootCrl: await createRootCrl(rootCrl, root, plainKey(9).sign) }),
      otherRoot: await signed({ root: stranger.certificate, rootCrl: strangers }),
      revoked: await signed({ rootCrl: await createRootCrl({ ...rootCrl, entries }, root, made.second.sign) }),
      renumbered: await signed({ issuers: [{ ...issuer, number: 2 }], wanted: undefined }),
      twice: await signed({ issuers: [issuer, issuer] }),
      wantedAgain: await signed({ wanted: 1, lastNumber: 1 }),
      wantedEarlier: await signed({ lastNumber: 3 }),
    }).to.deep.equal({
      firstRoot: "wrong-kind",
      otherList: "wrong-mesh",
      forgedList: "bad-signature",
      otherRoot: "bad-signature",
      revoked: "revoked",
      renumbered: "wrong-kind",
      twice: "malformed",
      wantedAgain: "malformed",
      wantedEarlier: "malformed",
    });
  });

  it("refuses an issuer chain in which an issuer may certify further CAs", async () => {
    const { root } = made.chain;
    const { serial, subject, notBefore, notAfter } = issuer.certificate;
    const { key } = plainKey(101);
    const withExtensions = (extensions: readonly Uint8Array[]): Promise<string> => {
      const fields = { serial, subject, notBefore, notAfter, key, issuer: root.subject, issuerKeyType: key.type };
      const tbs = encodeTbsCertificate({ ...fields, extensions });
      const certificate = decodeX509Certificate(encodeX509Certificate(tbs, key.type, made.second.sign(tbs)), "issuer");
      return signed({ issuers: [{ ...issuer, certificate }] });
    };
    expect(await withExtensions(caExtensions(key, 0, root.subjectKeyId as Uint8Array))).to.equal("done");
    expect(await withExtensions(caExtensions(key, 1, root.subjectKeyId as Uint8Array))).to.equal("wrong-kind");
  });

  it("limits a root's CRL to 256 entries, which still fit into the issuer chain", async () => {
    const { certificate, sign } = made.second;
    const entry = { serial: new Uint8Array(16).fill(0xff), revoked: 4_000_000_000, reason: "replaced" } as const;
    const listOf = (length: number) =>
      createRootCrl({ ...made.chain.rootCrl, entries: Array.from({ length }, () => entry) }, certificate, sign);
    const full = await listOf(256);
    expect(verifyRootCrl(full.encoded, certificate, nativeSignatures)).to.deep.equal(full);
    expect(await signed({ rootCrl: full })).to.equal("done");
    expect(await codeOf(listOf(257))).to.equal("malformed");
  });
});
