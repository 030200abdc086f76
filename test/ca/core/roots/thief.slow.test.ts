/** A thief signs with the true root key, and changes one field at a time. Validators keep the last good version. */
import { join } from "node:path";

import { expect } from "chai";

import { der, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { Refusal } from "../../../../src/base/encoding/refusal.js";
import {
  type TbsFields,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../../../src/base/encoding/x509/x509.js";
import { NAME_CONSTRAINTS, nameConstraints } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel } from "../../../../src/base/encoding/x509/x509-names.js";
import { namesExtensions } from "../../../../src/base/encoding/x509/x509-own-names.js";
import {
  GROUP_KEYS,
  type MeshFacts,
  type Validity,
  createCrossCertificate,
} from "../../../../src/base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { leftOutCertificates } from "../../../../src/ca/client/roots/ledger-certificates.js";
import { encodeIntroduction } from "../../../../src/ca/core/ahead.js";
import { MAXIMUM_BUNDLE_LENGTH, decodeBundle, verifyBundle } from "../../../../src/ca/core/bundle.js";
import { type IssuerChainFields, createIssuerChain } from "../../../../src/issuer/core/chain.js";
import { CHAIN_PATH } from "../../../../src/ca/core/roots/document-paths.js";
import { createRootCrl } from "../../../../src/ca/core/roots/root-crl.js";
import { openRootDocuments } from "../../../../src/ca/node/roots/root-documents.js";
import { knownAuthority } from "../../../../src/ca/node/issuing/authority.js";
import type { RecordStore } from "../../../../src/ca/node/replication/record-store.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, checks, facts, meshId, p256Holder, seed } from "../fixtures.js";
import { madeChain, plainKey } from "../../../issuer/core/made-chain.js";
import { type ServedMesh, servedMesh } from "../trust/served-mesh.js";
import { YEAR, cross, group, rootWorld, testRoot } from "./root-world.js";
import { openChainStore } from "../../../../src/issuer/node/chain-store.js";

type World = Awaited<ReturnType<typeof rootWorld>>;
type Forgery = (world: World) => Promise<Uint8Array> | Uint8Array;

/** The committee of a mesh without the P-256 issuer. */
const WITHOUT_CHAINS = {
  askCommittees() {
    const none = new SwarmkeepError("there is none", { kind: "usage", code: "no-root-document", advice: "" });
    return [{ seats: 4, hasOwnSeat: true, answers: [2, 3, 4].map(() => Promise.reject(none)) }];
  },
};
const ADDRESS = new Uint8Array(20).fill(7);
const DOMAIN = meshDomain(meshLabel(meshId));
const { keys } = group(1);

const withFields =
  (changed: Partial<MeshFacts>, times: Partial<Validity> = {}): Forgery =>
  ({ root: { certificate: root, sign } }) =>
    createCrossCertificate({
      ...decodeX509Certificate(root, "root"),
      ...times,
      root,
      facts: { ...facts, keys, ...changed },
      sign,
    });

const signed = (fields: TbsFields, { sign }: Pick<World["root"], "sign">): Uint8Array => {
  const tbs = encodeTbsCertificate(fields);
  return encodeX509Certificate(tbs, KEY_TYPE.p256, sign(tbs));
};

/** Changes a field of the TBSCertificate. Its extensions are the four of a CA, the name constraints and the facts. */
const withTbs =
  (change: (fields: TbsFields) => Partial<TbsFields>, signer?: Pick<World["root"], "sign">): Forgery =>
  async ({ root }) => {
    const good = decodeX509Certificate(await cross(root, group(1)), "cross");
    const extensions = [
      ...caExtensions(good.key, 0, keyIdentifier(root.key)),
      extension(NAME_CONSTRAINTS, true, nameConstraints([DOMAIN], [])),
      extension(GROUP_KEYS, false, good.extensions.get(toHex0x(GROUP_KEYS).slice(2)) as Uint8Array),
    ];
    const fields = { ...good, extensions };
    return signed({ ...fields, ...change(fields) }, signer ?? root);
  };
const withExtension = (position: number, make: (fields: TbsFields) => Uint8Array | undefined): Forgery =>
  withTbs((fields) => ({ extensions: fields.extensions.toSpliced(position, 1, ...[make(fields) ?? []].flat()) }));
const constraints = (...lists: Uint8Array[]) => extension(NAME_CONSTRAINTS, true, derSequence(...lists));
const subtree = (tag: number, name: string) => derSequence(der(tag, new TextEncoder().encode(name)));
const ONLY_CERTIFICATES = extension(derOid("2.5.29.15"), true, Uint8Array.of(3, 2, 2, 4));

/** The type requires a forgery for each fact. The address of the CRL is the root's own choice, as the names are. */
const FACTS: Record<Exclude<keyof MeshFacts, "crlUrl"> | keyof Validity, Forgery> = {
  generation: withFields({ generation: 2 }),
  keys: withFields({ keys: group(1, "thief").keys }),
  meshId: withFields({ meshId: meshId.with(31, 1 ^ (meshId[31] as number)) }),
  chainId: withFields({ chainId: 5n }),
  anchor: withFields({ anchor: ADDRESS }),
  registry: withFields({ registry: ADDRESS }),
  revocationList: withFields({ revocationList: ADDRESS }),
  notBefore: withFields({}, { notBefore: NOW + 1 }),
  notAfter: withFields({}, { notAfter: NOW - 1 }),
};

const CROSS_CERTIFICATES: Record<string, Forgery> = {
  ...FACTS,
  "only the BLS key": withFields({ keys: { ...keys, bls: group(2).keys.bls } }),
  "only the Ed25519 key": withFields({ keys: { ...keys, ed25519: group(2).keys.ed25519 } }),
  "an end before the root's": withFields({}, { notAfter: NOW + 60 }),
  "an end after the root's": withFields({}, { notAfter: NOW + 50 * YEAR }),
  issuer: withTbs(() => ({ issuer: distinguishedName("other") })),
  subject: withTbs(() => ({ subject: distinguishedName("other") })),
  signature: withTbs(() => ({}), p256Holder("other")),
  "path length": withExtension(0, ({ key }) => caExtensions(key, 1, ADDRESS)[0]),
  "key usage": withExtension(1, () => ONLY_CERTIFICATES),
  "subject key identifier": withExtension(2, () => caExtensions(p256Holder().key, 0, ADDRESS)[2]),
  "authority key identifier": withExtension(3, ({ key }) => caExtensions(key, 0, ADDRESS)[3]),
  "no name constraints": withExtension(4, () => undefined),
  "another domain than the mesh's": withExtension(4, () => constraints(der(0xa0, subtree(0x82, "other.test")))),
  "an excluded domain": withExtension(4, () =>
    constraints(der(0xa0, subtree(0x82, DOMAIN)), der(0xa1, subtree(0x82, DOMAIN))),
  ),
  "a constraint on URIs": withExtension(4, () =>
    constraints(der(0xa0, subtree(0x82, DOMAIN), subtree(0x86, "other.test"))),
  ),
  "a purpose": withExtension(6, () => extension(derOid("2.5.29.37"), false, derSequence(derOid("1.3.6.1.5.5.7.3.3")))),
  "five shared names": withExtension(
    6,
    () =>
      namesExtensions(
        [],
        ["a", "b", "c", "d", "e"].map((one) => `${one}.test`),
      )[0],
  ),
  "no certificate": () => Uint8Array.of(1),
};

const renewal =
  (change: (fields: TbsFields) => Partial<TbsFields>): Forgery =>
  ({ root }) => {
    const extensions = caExtensions(root.key, 1, keyIdentifier(root.key));
    const fields = { ...decodeX509Certificate(root.certificate, "root"), notAfter: NOW + 20 * YEAR, extensions };
    return signed({ ...fields, ...change(fields) }, root);
  };

const RENEWALS: Record<string, Forgery> = {
  notBefore: renewal(() => ({ notBefore: NOW + YEAR })),
  notAfter: renewal(() => ({ notAfter: NOW - 1 })),
  name: renewal(() => ({ subject: distinguishedName("other"), issuer: distinguishedName("other") })),
  "path length": renewal(({ key }) => ({ extensions: caExtensions(key, 2, keyIdentifier(key)) })),
  "key usage": renewal(({ extensions }) => ({ extensions: extensions.with(1, ONLY_CERTIFICATES) })),
  "name constraints": renewal(({ extensions }) => ({
    extensions: [...extensions, constraints(der(0xa0, subtree(0x82, "other.test")))],
  })),
  "empty name constraints": renewal(({ extensions }) => ({
    extensions: [...extensions, extension(NAME_CONSTRAINTS, true, new Uint8Array())],
  })),
  "an empty purpose": renewal(({ extensions }) => ({
    extensions: [...extensions, extension(derOid("2.5.29.37"), false, new Uint8Array())],
  })),
};

const post = (world: World, certificate: Uint8Array, generation = 1n): void =>
  world.apply("anchor", "KeysCertified", { generation, certificate: toHex0x(certificate) });

async function postRenewal(world: World, change: (fields: TbsFields) => Partial<TbsFields>): Promise<Uint8Array> {
  const certificate = await renewal(change)(world);
  world.apply("anchor", "RootRenewed", { certificate: toHex0x(certificate) });
  return certificate;
}

/** Returns a cross-certificate of nearly 4,096 bytes. */
function padded({ root }: World, generation: number): Promise<Uint8Array> {
  return createCrossCertificate({
    ...decodeX509Certificate(root.certificate, "root"),
    root: root.certificate,
    facts: { ...facts, generation, keys: group(generation).keys },
    hosts: { dns: Array.from({ length: 48 }, (_, i) => `${"a".repeat(56)}.h${i}.test`), ip: [] },
    sign: root.sign,
  });
}

/** Sequences of valid certificates that aim at the bundle as a whole. */
const SEQUENCES: Record<string, (mesh: ServedMesh) => Promise<unknown>> = {
  async "void the renewal with which a generation's only certificate ends"({ world, rekey }) {
    await postRenewal(world, () => ({ notBefore: NOW + 3_600, notAfter: NOW + 30 * YEAR }));
    world.root = { ...world.root, certificate: await postRenewal(world, () => ({})) };
    await rekey();
    world.projection.time = NOW + 3_600;
  },
  async "renew the root beyond a generation's only certificate, which ended after the root"({ world, rekey }) {
    await postRenewal(world, () => ({}));
    world.root = { ...world.root, certificate: await renewal(() => ({ notAfter: NOW + 25 * YEAR }))(world) };
    await rekey();
    await postRenewal(world, () => ({ notAfter: NOW + 30 * YEAR }));
  },
  async "pad eight renewals and the certificates of many generations"({ world, rekey }) {
    const padding = extension(derOid("1.2.3.4"), false, new Uint8Array(3_600));
    for (let more = 1; more <= 8; more++) {
      const certificate = await postRenewal(world, ({ extensions }) => ({
        notAfter: NOW + 20 * YEAR + more,
        extensions: [...extensions, padding],
      }));
      world.root = { ...world.root, certificate };
    }
    for (let generation = 2; generation <= 20; generation++) {
      await rekey({ isCertified: generation === 20 });
      post(world, await padded(world, generation), BigInt(generation));
    }
  },
};

describe("validators whose root key is stolen", () => {
  after(removeScratchFolders);

  /** Returns the newest cross-certificate in the bundle, and the one in TLS chains and EST. */
  const served = async (world: World, generation = 1) => [
    decodeBundle(await world.bundle()).crossCertificates.at(-1),
    knownAuthority(world.projection, generation)?.crossCertificate,
  ];

  it("serve no cross-certificate with a fact or date that contradicts the ledger, and report it", async () => {
    const accepted: string[] = [];
    for (const [name, forge] of Object.entries(CROSS_CERTIFICATES)) {
      const world = await rootWorld();
      const good = await served(world);
      post(world, await forge(world));
      if ((await served(world)).join() !== good.join()) accepted.push(name);
      expect(leftOutCertificates(world.projection), name).to.have.lengthOf(1);
    }
    expect(accepted).to.deep.equal([]);
  });

  it("serve the same certificate when no field is changed, and with the name constraints of release 0.3.0", async () => {
    const former = constraints(der(0xa0, subtree(0x82, DOMAIN), subtree(0x81, DOMAIN), subtree(0x86, DOMAIN)));
    for (const make of [withTbs(() => ({ serial: seed("other").slice(0, 16) })), withExtension(4, () => former)]) {
      const world = await rootWorld();
      const certificate = await make(world);
      post(world, certificate);
      expect(await served(world)).to.deep.equal([certificate, certificate]);
    }
  });

  it("serve no renewal of the root that has not begun or changes more than its dates, and report it", async () => {
    const accepted: string[] = [];
    for (const [name, forge] of Object.entries({ ...RENEWALS, unchanged: renewal(() => ({ notBefore: NOW })) })) {
      const world = await rootWorld();
      world.apply("anchor", "RootRenewed", { certificate: toHex0x(await forge(world)) });
      if (world.roots.toSign(1) !== undefined) accepted.push(name);
      else expect(leftOutCertificates(world.projection), name).to.have.lengthOf(1);
    }
    expect(accepted).to.deep.equal(["unchanged"]);
  });

  it("serve the root's replacement although a renewal that was dated ahead has voided many later ones", async () => {
    const world = await rootWorld();
    const ahead = await renewal(() => ({ notBefore: NOW + 3_600, notAfter: NOW + 30 * YEAR }))(world);
    world.apply("anchor", "RootRenewed", { certificate: toHex0x(ahead) });
    for (let more = 1; more <= 3; more++) {
      const certificate = await renewal(() => ({ notAfter: NOW + 20 * YEAR + more }))(world);
      world.apply("anchor", "RootRenewed", { certificate: toHex0x(certificate) });
      world.root = { ...world.root, certificate };
    }
    await world.certify();
    world.projection.time = NOW + 3_600;
    const next = await testRoot("next", 10);
    await world.replace(next, 0);
    expect(world.roots.signed?.steps.at(-1)?.certificate).to.deep.equal(next.certificate);
  });

  it("serve a valid bundle before and after the replacement, whatever valid certificates the thief has posted", async function () {
    this.timeout(120_000);
    for (const [name, attack] of Object.entries(SEQUENCES)) {
      const mesh = await servedMesh();
      const { world } = mesh;
      await attack(mesh);
      const pins = { rootFingerprint: world.rootFingerprint, now: world.projection.time };
      const { generation } = mesh.group;
      const all = Array.from({ length: generation }, (_, before) => before + 1);
      const known = (bundle: Uint8Array) => verifyBundle(bundle, pins, checks).generations.map((one) => one.generation);
      expect(known(await mesh.bundle()), name).to.deep.equal(all);
      const introduction = { bundle: await mesh.bundle(), authority: new Uint8Array(4_096), ahead: [] };
      expect(encodeIntroduction(introduction).length, name).to.be.at.most(MAXIMUM_BUNDLE_LENGTH);
      expect(world.roots.toSign(generation), name).not.to.equal(undefined);
      await world.replace(await testRoot("next", 10), 0);
      expect(known(await mesh.bundle()), name).to.deep.equal(all);
    }
  });

  it("serve no cross-certificate that ends with the root's certificate from before a renewal", async () => {
    const world = await rootWorld();
    await world.renew(20);
    const good = await served(world);
    post(world, await cross(world.first, group(1)));
    expect(await served(world)).to.deep.equal(good);

    world.projection.time = NOW + 11 * YEAR;
    const { bls, ed25519 } = group(2).keys;
    world.apply("groupKeys", "OfficeTaken", { generation: 2n, blsKey: publicKeyStruct(bls), edKey: toHex0x(ed25519) });
    post(world, await cross(world.first, group(2)), 2n);
    expect(await served(world, 2)).to.deep.equal([good[0], undefined]);
  });

  it("keep the cross-certificate of an expired root in service, until the renewed root has signed another", async () => {
    const world = await rootWorld();
    const good = await served(world);
    world.projection.time = NOW + 11 * YEAR;
    expect(await served(world)).to.deep.equal(good);
    world.apply("anchor", "RootRenewed", { certificate: toHex0x(await renewal(() => ({}))(world)) });
    expect(await served(world)).to.deep.equal(good);
  });

  it("keep their CRL and issuer chain when offered expired ones, or an issuer of an unknown generation", async () => {
    const world = await rootWorld();
    const host = { folder: { file: (name: string) => join(world.folder, name) }, mesh: world.mesh };
    const member = {
      replication: { ...WITHOUT_CHAINS, add: () => undefined },
      nowSeconds: () => NOW,
      signingStatus: world,
    };
    const documents = await openRootDocuments(host as never, member as never, world.roots);
    const routes = [...documents.routes, ...(await openChainStore(host as never, member as never, documents)).routes];
    const offer = async (path: string, { encoded: body }: { readonly encoded: Uint8Array }) =>
      routes.find((one) => one.method === "POST" && one.path === path)?.handle({ body } as never);

    const root = decodeX509Certificate(world.root.certificate, "root");
    const list = (number: number, nextUpdate: number) =>
      createRootCrl({ number, thisUpdate: NOW - 100, nextUpdate, entries: [] }, root, world.root.sign);
    await offer(CHAIN_PATH.firstRootCrl, await list(1, NOW + YEAR));
    expect(await codeOf(offer(CHAIN_PATH.firstRootCrl, await list(2, NOW - 1)))).to.equal("expired");

    const chainAt = async (now: number) => (await madeChain({ meshId, now, keys: [plainKey(101).key.bytes] })).chain;
    const [good, old] = [await chainAt(NOW), await chainAt(NOW - 2 * YEAR)];
    const issuers = good.issuers.map((issuer) => ({ ...issuer, generation: 2 }));
    const chain = (fields: typeof good, sequence: number) =>
      createIssuerChain({ ...fields, sequence }, world.root.sign);
    await offer(CHAIN_PATH.chain, await chain(good, 1));
    expect(await codeOf(offer(CHAIN_PATH.chain, await chain(old, 2)))).to.equal("expired");
    expect(await codeOf(offer(CHAIN_PATH.chain, await chain({ ...good, issuers }, 2)))).to.equal("generation-unknown");
    await offer(CHAIN_PATH.chain, await chain(good, 2));
  });

  it("keep their P-256 root, its issuers and its newest CRL, whether a client or another validator offers the chain", async () => {
    const world = await rootWorld();
    const host = { folder: { file: (name: string) => join(world.folder, name) }, mesh: world.mesh };
    const stores: RecordStore<unknown>[] = [];
    const replication = { ...WITHOUT_CHAINS, add: (...added: typeof stores) => stores.push(...added) };
    const member = { replication, nowSeconds: () => NOW, signingStatus: world };
    const documents = await openRootDocuments(host as never, member as never, world.roots);
    const { chain } = await openChainStore(host as never, member as never, documents);
    const made = async (sequence: number, rootSeed = 2) =>
      (await madeChain({ meshId, now: NOW, sequence, rootSeed, sign: world.root.sign })).chain;
    const [earlier, good, own] = [await made(1), await made(2), await made(3, 66)];
    await chain.take(good.encoded);

    const forgeries: Record<string, Partial<IssuerChainFields>> = {
      "its own root above the true issuer's key": own,
      "its own root without an issuer": { ...own, issuers: [] },
      "its own root and the highest number": { ...own, sequence: Number.MAX_SAFE_INTEGER },
      "its own issuer under the true root": { issuers: own.issuers },
      "its own CRL": { rootCrl: own.rootCrl },
      "an earlier CRL": { rootCrl: earlier.rootCrl },
      "no issuer": { issuers: [] },
      "the issuer in another generation": { issuers: good.issuers.map((one) => ({ ...one, generation: 0 })) },
    };
    for (const [name, fields] of Object.entries(forgeries)) {
      const { encoded } = await createIssuerChain({ ...good, sequence: 3, ...fields }, world.root.sign);
      await chain.take(encoded).catch((error: unknown) => expect(error, name).to.be.instanceOf(Refusal));
      await stores[0]?.merge([encoded], NOW);
      expect(chain.current()?.sequence, name).to.equal(2);
    }
    expect((await chain.take((await made(3)).encoded)).sequence).to.equal(3);
  });
});
