/** Identification of a server as a member, by its certificate for the pinned key. */
import { expect } from "chai";
import { bytesToHex } from "@noble/hashes/utils.js";

import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import {
  type X509Trust,
  deviceCertificateToSign,
  memberCertificateToSign,
} from "../../../src/ca/core/x509/x509-leaf.js";
import { MemberServers, type MemberServersOptions } from "../../../src/ca/client/member-servers.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { NOW, certificateFields, memberFields, meshId, p256Holder, seed, signX509, trust } from "../core/fixtures.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
const { account, expires } = memberFields();

const certificate = (changes: object = {}, of = authority): Uint8Array =>
  signX509(memberCertificateToSign(memberFields(changes), of));

describe("identification of a member's server", () => {
  let bare: TlsIdentity;
  let now = NOW;
  const seen: string[] = [];

  before(async () => {
    bare = await tlsIdentity(await generateTlsKey());
  });
  beforeEach(() => {
    now = NOW;
    seen.length = 0;
  });

  /** Returns the error for a server that presents this certificate. */
  function judging(options: Partial<MemberServersOptions> = {}): (shown: Uint8Array) => string {
    const servers = new MemberServers({
      trust: () => ({ meshId, ...trust }),
      nowSeconds: () => now,
      signatures: nativeSignatures,
      bareAfterEnd: false,
      onCertified: (name) => seen.push(name),
      ...options,
    });
    const judge = servers.judgeOf(account);
    return (shown) => {
      try {
        judge(shown);
        return "believed";
      } catch (error) {
        if (error instanceof SwarmkeepError) return error.code;
        throw error;
      }
    };
  }

  it("refuses a member's self-signed certificate once it has shown one from the committee", () => {
    const judge = judging();
    expect(judge(bare.certificate)).to.equal("believed");
    expect(judge(certificate())).to.equal("believed");
    expect(judge(certificate())).to.equal("believed");
    expect(judge(bare.certificate)).to.equal("not-certified");
    now = expires + 1;
    expect(judge(bare.certificate), "after its end").to.equal("not-certified");
    expect(seen).to.deep.equal([bytesToHex(account)]);
    expect(judging({ certified: seen })(bare.certificate), "in another process").to.equal("not-certified");
  });

  it("caches the signature check of a member's certificate, but not the check of its expiry", () => {
    let known: X509Trust = { meshId, ...trust };
    let count = 0;
    const verifyEd25519: typeof nativeSignatures.verifyEd25519 = (...all) => {
      count++;
      return nativeSignatures.verifyEd25519(...all);
    };
    const judge = judging({ trust: () => known, signatures: { ...nativeSignatures, verifyEd25519 } });
    const shown = certificate();
    expect([judge(shown), judge(shown), count]).to.deep.equal(["believed", "believed", 1]);
    const forged = shown.with(shown.length - 40, (shown.at(-40) ?? 0) ^ 1);
    expect([judge(forged), judge(forged)]).to.deep.equal(["bad-signature", "bad-signature"]);
    known = {
      ...known,
      keys: { ...known.keys, ed25519: known.keys.ed25519.with(0, (known.keys.ed25519[0] ?? 0) ^ 1) },
    };
    expect(judge(shown)).to.equal("bad-signature");
    known = { meshId, ...trust };
    now = expires + 3_600;
    expect(judge(shown)).to.equal("expired");
  });

  it("accepts a self-signed certificate between members again after a recovery of the group keys", () => {
    let known: X509Trust = { meshId, ...trust };
    const { generation, keys } = known;
    const judge = judging({ bareAfterEnd: true, trust: () => known });
    const other = judging({ trust: () => known });
    for (const one of [judge, other]) expect(one(certificate())).to.equal("believed");
    known = { meshId, generation: generation + 1, keys, former: { generation, keys, since: NOW } };
    expect(judge(bare.certificate), "signed by the old ones").to.equal("not-certified");
    expect(judge(certificate())).to.equal("believed");
    known = { meshId, generation: generation + 1, keys };
    expect(judge(bare.certificate), "recovered").to.equal("believed");
    expect(other(bare.certificate), "to a device").to.equal("not-certified");
  });

  it("accepts a self-signed certificate between members again when the issued one is expiring", () => {
    const judge = judging({ bareAfterEnd: true });
    expect(judge(certificate())).to.equal("believed");
    expect(judge(bare.certificate)).to.equal("not-certified");
    now = expires - 60;
    expect(judge(bare.certificate)).to.equal("believed");
  });

  it("refuses a member's server that presents an invalid certificate", () => {
    const judge = judging();
    const good = certificate();
    const forged = good.slice();
    forged[forged.length - 1] = (forged.at(-1) as number) ^ 1;
    const other = seed("another");
    const refused: readonly [Uint8Array, string][] = [
      [forged, "bad-signature"],
      [good.slice(0, -1), "malformed"],
      [new Uint8Array(0), "malformed"],
      [certificate({ account: other.slice(12) }), "wrong-member"],
      [certificate({ generation: 0 }), "generation-old"],
      [certificate({ generation: 2 }), "generation-unknown"],
      [certificate({}, meshAuthority({ meshId: other, keys: trust.keys, crlUrl: undefined })), "wrong-mesh"],
      [certificate({ notBefore: NOW + 600 }), "not-yet-valid"],
      [certificate({ expires: NOW - 200 }), "expired"],
      [signX509(deviceCertificateToSign(certificateFields({ key: p256Holder().key }), [], authority)), "wrong-kind"],
    ];
    for (const [shown, code] of refused) expect(judge(shown)).to.equal(code);
    expect(seen, "nobody was believed").to.deep.equal([]);
    expect(judge(bare.certificate)).to.equal("believed");
  });

  it("identifies a member by its pinned key alone while there are no group keys", () => {
    const judge = judging({ trust: () => undefined });
    expect(judge(bare.certificate)).to.equal("believed");
    expect(judge(certificate({ generation: 2 }))).to.equal("believed");
  });
});
