/** The founder puts a mesh under a company's CA. OpenSSL and Vault are that CA, and OpenSSL judges the chains. */
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { basename, join } from "node:path";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { decodeX509Certificate, encodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { createCrossCertificate, createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { createClient } from "../../../src/base/net/client.js";
import { parseEndpoint } from "../../../src/base/net/endpoint.js";
import { seconds, systemClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { rootsPem } from "../../../src/ca/client/roots/device-roots.js";
import {
  type CompanyChain,
  authoritiesUnderCompany,
  certificatesAbove,
  companyChainKind,
  companyEnd,
  createCompanyChain,
  isLinked,
} from "../../../src/ca/core/company/company-chain.js";
import { deviceKeyOf } from "../../../src/ca/client/provisioning/identity.js";
import { RootDocument } from "../../../src/ca/node/roots/root-document.js";
import { carryRecords, mergeCarried } from "../../../src/ca/node/replication/carrying.js";
import type { RecordStore } from "../../../src/ca/node/replication/record-store.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../../src/ca/core/x509/x509-crl.js";
import {
  type CompanyWork,
  acceptCompanyChain,
  followCompanyChain,
  removeCompanyChain,
} from "../../../src/operator/company/company-operator.js";
import { fetchCompanyHistory } from "../../../src/operator/company/company-ends.js";
import { companyFiles } from "../../../src/operator/company/company-report.js";
import { createCompanyRequest } from "../../../src/operator/company/company-request.js";
import type { DocumentHolder } from "../../../src/operator/issuer/document-holders.js";
import { IssuerOperator } from "../../../src/operator/issuer/issuer-operator.js";
import { fetchRootDocuments, issuerReport } from "../../../src/operator/issuer/issuer-report.js";
import { renewFirstRootCrl } from "../../../src/operator/issuer/root-lists.js";
import { addLaterRoot, adoptRoot, createRoot, openRoot } from "../../../src/operator/mesh/root-ca.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { ed25519Holder, facts, p256Holder } from "../../ca/core/fixtures.js";
import { type Server, ask, startDevelopmentVault } from "../../custody/vault/agent-fixture.js";
import { codeOf } from "../../errors.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { withTool } from "../../tools.js";
import { DAY, MESH_ID, type OperatorWorld, operatorWorld } from "../issuer/operator-world.js";
import { AS_CA, OpensslCa, type Terms, verdictOf } from "./openssl-ca.js";
import { crlTwinOf, twinOf } from "../../issuer/core/made-twins.js";

const DOMAIN = "07070707.swarm.internal";
const group = ed25519Holder("group");
const meshFacts = { ...facts, meshId: MESH_ID, keys: { ...facts.keys, ed25519: group.key.bytes } };

let folder: string;
let world: OperatorWorld;
let company: OpensslCa;

const work = (): CompanyWork => ({
  keeper: world.keeper,
  mesh: world.mesh(),
  now: Math.max(world.state.now, seconds(systemClock)),
});
const served = (): CompanyChain => world.validators[0]?.company.current() as CompanyChain;
const fetchCompanyEnd = async (...given: Parameters<typeof fetchCompanyHistory>): Promise<number> =>
  (await fetchCompanyHistory(...given)).served[0]?.notAfter ?? Infinity;
const request = async ({ keeper, mesh } = work()): Promise<string> =>
  pem("CERTIFICATE REQUEST", await createCompanyRequest(keeper.root, mesh));
const filesOf = (texts: readonly string[]) =>
  texts.map((text, i) => ({ name: `${i}.pem`, content: Buffer.from(text) }));
const accept = (...texts: string[]) => acceptCompanyChain(work(), filesOf(texts));
const signAndAccept = async (terms?: Terms, given = work()) =>
  acceptCompanyChain(given, filesOf([await company.sign(await request(given), terms), company.certificate]));
const failureOf = (attempt: Promise<unknown>): Promise<SwarmkeepError> =>
  attempt.then(
    () => expect.fail("it was accepted"),
    (error: SwarmkeepError) => error,
  );

/** Returns the chains that a device presents under each issuer. */
async function deviceChains(chain = served(), root = world.keeper.root) {
  const { now } = world.state;
  const cross = await createCrossCertificate({
    ...decodeX509Certificate(root.certificate, "root"),
    root: root.certificate,
    facts: meshFacts,
    names: world.state.names,
    sign: (tbs) => root.sign("cross", tbs),
  });
  const times = { notBefore: now, expires: now + 3_600 };
  const fields = { ...times, serial: new Uint8Array(16).fill(1), key: p256Holder("device").key, scope: "grp:plant" };
  const ownNames = world.state.names.filter((name) => !name.includes("/"));
  const device = { ...fields, generation: 1, index: 256, deviceClass: 0, ownNames };
  const tbs = deviceCertificateToSign(device, [], meshAuthority(meshFacts));
  const leaf = signedBySwarm(tbs, await group.sign(tbs));
  const sent = (own: Uint8Array, issuer: Uint8Array): string =>
    rootsPem([own, issuer, ...certificatesAbove(chain, issuer, now, nativeSignatures)]);
  const issuer = world.served()?.issuers[0];
  return {
    cross,
    ed25519: sent(leaf, cross),
    p256: issuer ? sent(twinOf(leaf, issuer), issuer.certificate.encoded) : "",
  };
}

/** Returns the verdicts on both chains. */
async function verdicts(root: string, crls?: string): Promise<string[]> {
  const { ed25519, p256 } = await deviceChains();
  return Promise.all([ed25519, p256].map((chain) => verdictOf(folder, chain, root, crls)));
}

/** Returns the CRLs of the mesh's CAs: both issuers, both roots, and the certified key. */
async function meshCrls(): Promise<string> {
  const { now } = world.state;
  const fields = { number: 1, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [] };
  const tbs = crlToSign(fields, meshAuthority(meshFacts));
  const own = signedBySwarm(tbs, await group.sign(tbs));
  const { rootCrl, issuers } = world.served();
  const lists = [
    own,
    crlTwinOf(own, issuers[0] ?? expect.fail()),
    (await renewFirstRootCrl(work())).list.encoded,
    rootCrl.encoded,
  ];
  return lists.map((one) => pem("X509 CRL", one)).join("") + companyFiles(served())["company-crl.pem"];
}

async function warnings(now = world.state.now, mesh = world.mesh()): Promise<string> {
  const { warnings: all } = issuerReport(await fetchRootDocuments(mesh, mesh.holders), 1, now);
  return all.filter((one) => one.includes("company")).join();
}

/** Replaces the first root's key for the operator and the validators. @param overlap in seconds; 0 for a stolen key */
async function replaceRoot(overlap: number): Promise<CompanyWork> {
  const { keeper, trust, state } = world;
  const certificate = await addLaterRoot(world.path, (empty) =>
    createRoot(empty, keeper.sealer, "Next root", state.now - DAY),
  );
  Object.assign(trust, { replacedRoots: [trust.rootCertificate], rootCertificate: certificate });
  const mesh = { ...world.mesh(), wasRootStolen: overlap === 0, overlapUntil: overlap && state.now + overlap };
  return { keeper: { ...keeper, root: await keeper.root.openOther(certificate) }, mesh, now: state.now };
}

async function newWorld(): Promise<void> {
  world = await operatorWorld(await scratchFolder());
}

function withOpenssl(): void {
  before(async () => {
    folder = await scratchFolder();
    company = await OpensslCa.create(folder, "P-384");
  });
  beforeEach(newWorld);

  it("is accepted under a root and an intermediate of each key type, with all CRLs, until the company revokes it", async () => {
    world.state.names = ["10.20.0.0/16", "plant.example"];
    await world.operator().add({});
    const [rsa, p256] = [await OpensslCa.create(folder, "RSA"), await OpensslCa.create(folder, "P-256")];
    const pss = { extensions: AS_CA, options: ["-sha384", "-sigopt", "rsa_padding_mode:pss"] };
    const paths = [
      [company],
      ...(IS_LONG_RUN ? [[p256], [rsa], [await OpensslCa.create(folder, "RSA", company), company]] : []),
      [await OpensslCa.create(folder, "P-256", rsa, pss), rsa],
      [await OpensslCa.create(folder, "P-384", p256), p256],
    ] as [OpensslCa, ...OpensslCa[]][];
    const [asked, lists] = [await request(), new Map<OpensslCa, string>()];
    for (const path of paths) {
      const signed = await path[0].sign(asked);
      await accept(...path.map(({ certificate }) => certificate).toReversed(), signed);
      for (const ca of path) lists.set(ca, lists.get(ca) ?? (await ca.crl()));
      const [root, own] = [path.at(-1)?.certificate as string, await meshCrls()];
      expect(await verdicts(root, own + path.map((ca) => lists.get(ca)).join(""))).to.deep.equal(["OK", "OK"]);
      if (path[0] !== company) continue;
      expect(await verdicts(root, own + (await company.crl(signed)))).to.deep.equal(
        Array(2).fill("certificate revoked"),
      );
    }
    const [ed25519, twin] = await verdicts(rootsPem([world.trust.rootCertificate]));
    expect([ed25519, twin === "OK"], "under the first root alone").to.deep.equal(["OK", false]);
  });

  const limited = (constraints: string): Terms => ({
    extensions: [
      ...AS_CA,
      `nameConstraints=critical,${constraints}`,
      "[other]",
      "O=Other",
      "[own]",
      "O=swarmkeep  MESH 07070707",
      "OU=grp:plant",
    ],
  });
  const UNFIT: Record<string, [Terms, RegExp]> = {
    "no CA": [{ extensions: ["basicConstraints=CA:FALSE"] }, /lacks CA:TRUE/],
    "no cRLSign": [{ extensions: ["basicConstraints=CA:TRUE", "keyUsage=keyCertSign"] }, /lacks .*cRLSign/],
    "a short path": [{ extensions: ["basicConstraints=CA:TRUE,pathlen:1"] }, /path length 1, but 2 CAs/],
    "one purpose": [{ extensions: [...AS_CA, "extendedKeyUsage=serverAuth"] }, /lacks serverAuth or clientAuth/],
    "a required policy": [{ extensions: [...AS_CA, "policyConstraints=requireExplicitPolicy:0"] }, /policy/],
    "an unknown limit": [{ extensions: [...AS_CA, "1.2.3.4=critical,ASN1:NULL"] }, /critical extension 1\.2\.3\.4/],
    "SHA-1": [{ options: ["-sha1"] }, /no valid signature/],
    "the root's name": [{ options: ["-subj", "/CN=FIRST  root"] }, /names another CA/],
    "another domain": [limited("permitted;DNS:plant.example"), /DNS names below 07070707/],
    "an excluded scope": [limited(`excluded;DNS:plant.grp.${DOMAIN}`), /DNS names below 07070707/],
    "no own names": [limited(`permitted;DNS:${DOMAIN}`), /all of plant\.example/],
    "only subdomains": [limited(`permitted;DNS:${DOMAIN},permitted;DNS:.plant.example`), /all of plant\.example/],
    "a part of a range": [limited("permitted;IP:10.20.0.0/255.255.255.0"), /all of 10\.20\.0\.0\/16/],
    "URIs below the domain": [limited(`permitted;URI:.${DOMAIN}`), /URIs with the host/],
    "excluded URIs": [limited("excluded;URI:.swarm.internal"), /URIs with the host/],
    "the company's subjects": [limited("permitted;dirName:other"), /subjects that begin with "CN=First root"/],
    "excluded subjects": [limited("excluded;dirName:own"), /subjects that begin with "O=Swarmkeep mesh 07070707"/],
  };

  it("is refused with the reason if TLS software would refuse devices, and then nothing is published", async () => {
    world.state.names = ["10.20.0.0/16", "plant.example"];
    const asked = await request();
    const expectRefused = async (attempt: Promise<unknown>, reason: RegExp, title = String(reason)): Promise<void> => {
      const { code, message } = await failureOf(attempt);
      expect(`${code} ${message}`, title)
        .to.match(/^bad-company-chain /)
        .and.match(reason);
    };
    for (const [title, [terms, reason]] of Object.entries(UNFIT))
      await expectRefused(accept(await company.sign(asked, terms), company.certificate), reason, title);

    const signed = await company.sign(asked);
    await expectRefused(accept(signed), /"O=Example, CN=P-384 root", which has issued .* is missing/);
    await expectRefused(accept(signed, (await OpensslCa.create(folder, "P-384")).certificate), /no valid signature/);
    await expectRefused(accept(company.certificate, rootsPem([world.trust.rootCertificate])), /present root key/);
    await expectRefused(accept(asked), /is a certificate request/);
    await expectRefused(accept("hello"), /0\.pem/);
    await expectRefused(accept(signed.repeat(1_025)), /1025 entries/);
    for (const [days, reason] of [
      [3_651, /expired/],
      [-1, /not valid before/],
    ] as const)
      await expectRefused(signAndAccept({}, { ...work(), now: world.state.now + days * DAY }), reason);
    for (const [terms, reason] of [
      [{ extensions: ["basicConstraints=CA:TRUE,pathlen:2"] }, /intermediate" has the path length 2, but 3/],
      [limited("permitted;DNS:example.com"), /intermediate" does not fit/],
    ] as const) {
      const middle = await OpensslCa.create(folder, "P-256", company, terms);
      await expectRefused(accept(await middle.sign(asked), middle.certificate, company.certificate), reason);
    }
    expect(served()).to.equal(undefined);

    const permitted = [`DNS:.${DOMAIN}`, "DNS:plant.example", `URI:${DOMAIN}`, "IP:10.0.0.0/255.0.0.0"];
    await world.operator().add({});
    await signAndAccept(limited([...permitted.map((one) => `permitted;${one}`), "excluded;dirName:other"].join()));
    expect(await verdicts(company.certificate)).to.deep.equal(["OK", "OK"]);
  });

  it("has a deadline, is renewed and removed, and does not return by a replay or a restore", async () => {
    const { company: first } = await signAndAccept({ options: ["-days", "30"] });
    const [mesh, end] = [{ ...world.mesh(), overlapUntil: 0 }, companyEnd(first)];
    expect(await fetchCompanyEnd(mesh, mesh.holders)).to.be.closeTo(world.state.now + 30 * DAY, 600);
    expect(await warnings(end - 11 * DAY)).to.equal("");
    expect(await warnings(end - 9 * DAY)).to.match(/^the chain to the company's root expires .*mesh company request/);
    const { cross } = await deviceChains();
    const sent = [end, end + 1].map((now) =>
      authoritiesUnderCompany(first, [cross, mesh.rootCertificate], now, nativeSignatures),
    );
    expect(sent.map(({ length }) => length)).to.deep.equal([4, 0]);

    const texts = [await company.sign(await request()), company.certificate];
    world.state.down.add(3);
    expect(await accept(rootsPem(first.path.map(({ encoded }) => encoded)), ...texts)).to.include({
      isChanged: true,
      members: 3,
    });
    world.state.down.clear();
    expect(await accept(...texts)).to.include({ isChanged: false, members: 4 });
    expect(await warnings(end)).to.equal("");

    await world.operator().add({});
    expect(await warnings()).to.contain("does not cover");
    await followCompanyChain(work());
    expect([await warnings(), ...(await verdicts(company.certificate))]).to.deep.equal(["", "OK", "OK"]);

    // The founder's folder is restored from a backup.
    const kind = companyChainKind(mesh, nativeSignatures);
    await writeFile(join(world.path, kind.file), first.encoded);
    const { company: removal } = await removeCompanyChain(work());
    await world.validators[0]?.company.take(first.encoded);
    expect([served().sequence, served().path, await fetchCompanyEnd(mesh, mesh.holders)]).to.deep.equal([
      4,
      [],
      Infinity,
    ]);
    expect([await warnings(end), await followCompanyChain(work())]).to.deep.equal(["", undefined]);

    const [damaged, restored] = [await scratchFolder(), await scratchFolder()];
    await writeFile(join(damaged, kind.file), removal.encoded);
    await writeFile(join(restored, kind.file), first.encoded);
    const validator = await RootDocument.open(kind, join(restored, kind.file));
    await carryRecords(damaged, restored);
    await mergeCarried(restored, [validator.store as RecordStore<unknown>], work().now);
    expect(validator.current()?.sequence).to.equal(4);
  });

  it("covers both roots during an overlap: by the previous key, and then by the new one", async () => {
    await signAndAccept();
    const next = await replaceRoot(100 * DAY);
    const underBoth = async (): Promise<string[]> => {
      const chains = await Promise.all(
        [world.keeper.root, next.keeper.root].map((root) => deviceChains(served(), root)),
      );
      return Promise.all(chains.map(({ ed25519 }) => verdictOf(folder, ed25519, company.certificate)));
    };
    expect(await warnings(next.now, next.mesh)).to.contain("does not cover");
    await followCompanyChain(next);
    expect([...(await underBoth()), companyEnd(served())]).to.deep.equal(["OK", "OK", next.mesh.overlapUntil]);
    await signAndAccept({}, next);
    expect(await underBoth()).to.deep.equal(["OK", "OK"]);
    expect(served().links.map(({ notAfter }) => notAfter)).to.deep.equal([
      companyEnd(served()),
      next.mesh.overlapUntil,
    ]);
  });

  it("links neither a stolen key nor a P-256 root that it has published, and warns until the company signs again", async () => {
    await world.operator().add({});
    const old = await company.sign(await request());
    await accept(old, company.certificate);
    const next = await replaceRoot(0);
    expect(await followCompanyChain(next)).to.equal(undefined);
    expect(await warnings(next.now, next.mesh)).to.contain("does not cover");
    expect(await codeOf(acceptCompanyChain(next, filesOf([old, company.certificate])))).to.equal("bad-company-chain");
    await signAndAccept({}, next);
    expect(served().links.map(({ key }) => key)).to.deep.equal([next.keeper.root.key]);
  });

  it("links no P-256 root with the new key that only the replaced key vouches for", async () => {
    await world.operator().add({});
    await signAndAccept();
    const next = await replaceRoot(100 * DAY);
    const hasLink = (): boolean => isLinked(served(), world.served().root);
    await followCompanyChain(next);
    expect(hasLink(), "by the previous key").to.equal(true);
    await signAndAccept({}, next);
    await followCompanyChain(next);
    expect(hasLink(), "by the new key").to.equal(false);
    await new IssuerOperator({ ...next, now: () => next.now }).followFirstRoot();
    await followCompanyChain(next);
    expect(hasLink(), "once the new key has signed the issuer chain").to.equal(true);
  });

  it("lets a replacement proceed with a warning if the previous key's token is lost", async () => {
    await signAndAccept();
    const next = await replaceRoot(100 * DAY);
    const lost = new SwarmkeepError("no such token", { kind: "environment", code: "no-token", advice: "" });
    const openOther = async () => ({
      ...world.keeper.root,
      keptIn: "token" as const,
      sign: () => Promise.reject(lost),
    });
    const keeper = { ...next.keeper, root: { ...next.keeper.root, openOther } };
    expect(await followCompanyChain({ ...next, keeper })).to.equal(undefined);
    expect(await warnings(next.now, next.mesh)).to.contain("does not cover");
  });

  it("is refused by validators if a link has a name that reports cannot print", async () => {
    const { root } = world.keeper;
    const { company: chain } = await signAndAccept();
    const link = chain.links[0] ?? expect.fail();
    // The first part of the name becomes a SEQUENCE instead of a SET.
    const tbs = Buffer.from(link.tbs);
    tbs[tbs.indexOf(link.subject) + 2] = 0x30;
    const forged = { ...link, encoded: encodeX509Certificate(tbs, root.key.type, await root.sign("link", tbs)) };
    const { encoded } = await createCompanyChain({ ...chain, sequence: 2, links: [forged] }, (message) =>
      root.sign("chain", message),
    );
    expect(await codeOf((world.validators[0] ?? expect.fail()).company.take(encoded))).to.equal("malformed");
  });

  it("does not make a registrar's report wait for a member that never answers", async () => {
    const mesh = { ...world.mesh(), overlapUntil: 0 };
    const sockets: Socket[] = [];
    const silent = createServer((socket) => sockets.push(socket)).listen(0, "127.0.0.1");
    await once(silent, "listening");
    const endpoint = parseEndpoint(`127.0.0.1:${(silent.address() as AddressInfo).port}`);
    const client = createClient({ endpoint, trust: { kind: "pin", pin: new Uint8Array(32) } });
    const ends: string[] = [];
    const hanging: DocumentHolder = {
      ...(mesh.holders[0] ?? expect.fail()),
      request: (path, _body, signal) =>
        client.request({ method: "GET", path, ...(signal && { signal }) }).then(
          ({ body }) => body,
          (error: Error) => (ends.push(error.name), Promise.reject(error)),
        ),
    };
    try {
      const holders = [hanging, ...mesh.holders.slice(1)];
      expect(await fetchCompanyEnd(mesh, holders)).to.equal(Infinity);
      await signAndAccept();
      expect(await fetchCompanyEnd(mesh, holders)).to.equal(companyEnd(served()));
      expect(ends).to.deep.equal(["AbortError", "AbortError"]);
    } finally {
      client.close();
      for (const socket of sockets) socket.destroy();
      silent.close();
    }
  });

  it("asks an external root for each signature once", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const { sealer } = world.keeper;
    world = await operatorWorld(await scratchFolder(), async (path) => {
      const validity = { notBefore: world.state.now - DAY, notAfter: world.state.now + DAY };
      const signer = (tbs: Uint8Array) => sign("sha256", tbs, { key: privateKey, dsaEncoding: "ieee-p1363" });
      const terms = {
        ...validity,
        key: deviceKeyOf(publicKey),
        commonName: "External",
        serial: Uint8Array.of(1),
        sign: signer,
      };
      await adoptRoot(path, rootsPem([await createRootCertificate(terms)]));
      return openRoot(path, sealer);
    });
    const signed: string[] = [];
    const patiently = <T>(attempt: () => Promise<T>): Promise<T> =>
      attempt().catch(async (error: SwarmkeepError) => {
        if (error.code !== "root-signature-needed" || signed.length > 4) throw error;
        const { message, signature } = error.details as { message: string; signature: string };
        signed.push(basename(message, ".bin"));
        await writeFile(signature, sign("sha256", await readFile(message), privateKey));
        world.state.now += 60;
        return patiently(attempt);
      });
    const certificate = await company.sign(await patiently(request));
    await patiently(() => accept(certificate, company.certificate));
    expect(signed).to.deep.equal(["company-request", "company-link-1-1", "company-crl-1", "company-chain-1"]);
  });

  it("is what the refusal of a P-384 or RSA root points to", async () => {
    for (const [ca, type] of [
      [company, "P-384"],
      [await OpensslCa.create(folder, "RSA"), "RSA"],
    ] as const) {
      const { message, advice } = await failureOf(adoptRoot(folder, ca.certificate));
      expect(`${message} ${advice}`).to.contain(`its key is ${type}, not P-256`).and.contain("mesh company request");
    }
  });
}

function withVault(): void {
  let vault: Server;
  before(async () => {
    folder = await scratchFolder();
    vault = await startDevelopmentVault(folder);
  });
  after(() => vault?.stop());

  async function write(path: string, fields: object = {}): Promise<Record<string, string>> {
    const { status, data, error } = await ask(vault, "POST", path, fields);
    expect(status, error).to.be.below(300);
    return data as Record<string, string>;
  }
  const crlOf = async (mount: string): Promise<string> =>
    `${await (await fetch(`${vault.address}/v1/${mount}/crl/pem`)).text()}\n`;

  it("is accepted at Vault's default settings and with another subject, under its root and its intermediate", async () => {
    await newWorld();
    await world.operator().add({});
    for (const mount of ["root", "middle"]) await write(`sys/mounts/${mount}`, { type: "pki" });
    const { certificate: root = "" } = await write("root/root/generate/internal", { common_name: "Example root" });
    const middle = { common_name: "Example issuing CA", key_type: "ec", key_bits: 384 };
    const { csr } = await write("middle/intermediate/generate/internal", middle);
    const { certificate } = await write("root/root/sign-intermediate", { csr, format: "pem_bundle" });
    await write("middle/intermediate/set-signed", { certificate });
    const renamed = { common_name: "fleet-ca.example.com", organization: "Example", max_path_length: 2 };
    for (const [mount, fields] of [
      ["root", {}],
      ["middle", {}],
      ["middle", renamed],
    ] as const) {
      const signed = await write(`${mount}/root/sign-intermediate`, { csr: await request(), ...fields });
      await accept(signed["certificate"] as string, signed["issuing_ca"] as string, root);
      const crls = async (): Promise<string> => (await meshCrls()) + (await crlOf("root")) + (await crlOf("middle"));
      expect(await verdicts(root, await crls())).to.deep.equal(["OK", "OK"]);
      await write(`${mount}/revoke`, { serial_number: signed["serial_number"] });
      expect(await verdicts(root, await crls())).to.deep.equal(Array(2).fill("certificate revoked"));
    }
  });
}

describe("a mesh under a company's CA", () => {
  after(removeScratchFolders);
  describe("of OpenSSL", () => withTool("openssl", "the company's CA", withOpenssl, "version"));
  describe("of Vault", () => withTool("vault", "Vault as the company's CA", withVault));
});
