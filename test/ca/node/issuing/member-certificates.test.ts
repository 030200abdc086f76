/**
 * Certificates that a validator presents in TLS, out of office and across restarts. test/e2e/interoperability.mesh4.test.ts
 * covers those that it gets in office.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import { DerReader } from "../../../../src/base/encoding/der.js";
import { readSubjectPublicKeyInfo } from "../../../../src/base/encoding/public-key-info.js";
import type { GenerationTrust } from "../../../../src/committee/core/succession.js";
import { meshAuthority } from "../../../../src/ca/core/x509/x509-authority.js";
import { memberCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { MemberCertificates, memberTopic } from "../../../../src/ca/node/issuing/member-certificates.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import {
  decodeMemberRequest,
  encodeMemberRequest,
  FROST_KIND,
} from "../../../../src/committee/core/member-messages.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import {
  NOW,
  identify,
  makeCrossCertificate,
  makeRoot,
  memberFields,
  meshId,
  signX509,
  trust,
  validity,
} from "../../core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { applierTo } from "../../../ledger/support/events.js";
import { codeOf } from "../../../errors.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
const { account, expires } = memberFields();

describe("the credentials of a validator", () => {
  let identity: TlsIdentity;
  let path: string;
  let now: number;
  /** Trust data with which others verify its certificate. */
  let known: GenerationTrust | undefined;
  /** Its notifications in order. */
  let told: (readonly Uint8Array[])[];

  before(async () => {
    identity = await tlsIdentity(await generateTlsKey());
  });
  beforeEach(async () => {
    path = join(await scratchFolder(), "validator.der");
    now = NOW;
    known = undefined;
    told = [];
  });
  after(removeScratchFolders);

  const certificateOf = ({ spki }: TlsIdentity): Uint8Array => {
    const key = readSubjectPublicKeyInfo(new DerReader(spki, "key"));
    return signX509(memberCertificateToSign(memberFields({ key }), authority));
  };
  const open = (signingStatus = new SigningStatus(new Projection())): Promise<MemberCertificates> =>
    MemberCertificates.open({
      signingStatus,
      trust: () => known,
      account,
      meshId,
      identity,
      path,
      nowSeconds: () => now,
      log: silentLogger,
      onShown: ({ chain }) => told.push(chain),
    });

  it("presents its stored certificate until shortly before expiry, then a self-signed one", async () => {
    const stored = certificateOf(identity);
    await writeFile(path, stored);
    const own = await open();
    const { signal } = new AbortController();
    expect(own.credentials.chain).to.deep.equal([stored]);
    now = expires - 61;
    own.advance(undefined, signal);
    expect(own.credentials.chain).to.deep.equal([stored]);
    now = expires - 60;
    expect(own.credentials.chain, "to others").to.deep.equal([identity.certificate]);
    own.advance(undefined, signal);
    own.advance(undefined, signal);
    expect(told, "to those who ask").to.deep.equal([[stored], [identity.certificate]]);
  });

  it("starts with a self-signed certificate if the stored one is too large", async () => {
    await writeFile(path, new Uint8Array(4_190));
    expect((await open()).credentials.chain).to.deep.equal([identity.certificate]);
  });

  it("adds the cross-certificate to its TLS chain once it knows the committee", async () => {
    const crossCertificate = await makeCrossCertificate(await makeRoot());
    const projection = new Projection();
    identify(projection, await makeRoot());
    const signingStatus = new SigningStatus(projection);
    const apply = applierTo(projection);
    apply("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(crossCertificate) });
    const contact = { tlsPin: hexlify(identity.pin), endpoint: "127.0.0.1:7443", scope: memberFields().scope };
    apply("registry", "ValidatorRegistered", { account: hexlify(account), ...contact, stake: 1n });
    const stored = certificateOf(identity);
    await writeFile(path, stored);
    const own = await open(signingStatus);
    const { signal } = new AbortController();
    own.advance(undefined, signal);
    expect(own.credentials.chain, "before it has read of the keys").to.deep.equal([stored]);
    signingStatus.committee = { generation: 1 } as unknown as NonNullable<SigningStatus["committee"]>;
    own.advance(undefined, signal);
    expect(own.credentials.chain).to.deep.equal([stored, crossCertificate]);
    expect(told).to.deep.equal([[stored], [stored, crossCertificate]]);
  });

  it("requests a certificate that ends with the root, except in the root's last minutes", async () => {
    const projection = new Projection();
    identify(projection, await makeRoot());
    const apply = applierTo(projection);
    apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters: { certificatePeriodSeconds: 3_600n } });
    apply("anchor", "KeysCertified", {
      generation: 1n,
      certificate: hexlify(await makeCrossCertificate(await makeRoot())),
    });
    const office = { projection, committee: { generation: 1 }, finalised: { timestamp: NOW } };
    const lifetimeAt = async (left: number): Promise<number> => {
      now = validity.notAfter + 1 - left;
      const own = await open({ ...office, inOffice: () => office } as never);
      return new Promise((resolve) => {
        const topic = ({ request }: { request: Uint8Array }): never => {
          resolve(decodeMemberRequest(request).expires - now);
          throw new Error("not signed");
        };
        own.advance(
          { signer: { seat: 1 }, topics: { [FROST_KIND.member]: topic } } as never,
          new AbortController().signal,
        );
      });
    };
    expect([await lifetimeAt(3_600), await lifetimeAt(100)]).to.deep.equal([3_600, 86_400]);
  });

  it("signs a member certificate only for the requesting seat's account and registered key", async () => {
    const projection = new Projection();
    const apply = applierTo(projection);
    apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters: { certificatePeriodSeconds: 3_600n } });
    identify(projection, await makeRoot());
    apply("anchor", "KeysCertified", {
      generation: 1n,
      certificate: hexlify(await makeCrossCertificate(await makeRoot())),
    });
    const contact = { tlsPin: hexlify(identity.pin), endpoint: "127.0.0.1:7443", scope: memberFields().scope };
    apply("registry", "ValidatorRegistered", { account: hexlify(account), ...contact, stake: 1n });
    const accounts = new Map([
      [1, hexlify(account)],
      [2, `0x${"ee".repeat(20)}`],
    ]);
    const office = {
      projection,
      committee: { generation: 1, accounts },
      finalised: { timestamp: NOW },
      signer: { seat: 2 },
    };
    const issued = await IssuedStore.open(await scratchFolder());
    const topic = memberTopic({
      signingStatus: { inOffice: () => office } as unknown as SigningStatus,
      meshId,
      issued,
      inheritance: { learn: async () => undefined },
      nowSeconds: () => NOW,
    });
    const request = encodeMemberRequest({
      account,
      period: Math.floor(NOW / 3_600),
      k: 0,
      notBefore: NOW,
      expires: NOW + 600,
    });
    const ask = (seat: number, { spki }: TlsIdentity) =>
      codeOf(() => topic({ kind: FROST_KIND.member, number: 0, seat, tlsKey: spki, request }));
    const other = await tlsIdentity(await generateTlsKey());
    const codes = [await ask(1, identity), await ask(2, identity), await ask(1, other)];
    await issued.close();
    expect(codes).to.deep.equal(["done", "not-a-member", "not-a-member"]);
  });

  it("presents a self-signed certificate after a recovery of the group keys", async () => {
    const stored = certificateOf(identity);
    await writeFile(path, stored);
    const own = await open();
    const { generation, keys } = trust;
    known = { generation: generation + 1, keys, former: { generation, keys, since: NOW } };
    own.advance(undefined, new AbortController().signal);
    expect(own.credentials.chain, "signed by the old ones").to.deep.equal([stored]);
    known = { generation: generation + 1, keys };
    expect(own.credentials.chain, "recovered").to.deep.equal([identity.certificate]);
    own.advance(undefined, new AbortController().signal);
    expect(told).to.deep.equal([[stored], [identity.certificate]]);
    expect((await open()).credentials.chain, "after a restart").to.deep.equal([identity.certificate]);
  });

  it("presents a self-signed certificate if it has no usable stored one", async () => {
    const bare = async (): Promise<void> => {
      expect((await open()).credentials).to.deep.equal({ key: identity.key, chain: [identity.certificate] });
    };
    await bare();
    await writeFile(path, certificateOf(await tlsIdentity(await generateTlsKey())));
    await bare();
    await writeFile(path, certificateOf(identity).slice(0, -1));
    await bare();
    await writeFile(path, certificateOf(identity));
    now = expires;
    await bare();
    expect(told).to.deep.equal([]);
  });
});
