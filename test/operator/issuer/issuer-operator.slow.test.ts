/** The operator's commands for the P-256 issuer and the roots' CRLs, with OpenSSL as the judge of what they sign. */
import { cp, mkdir, readFile, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import type { X509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { isPermittedBy } from "../../../src/base/encoding/x509/x509-root-use.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { handoverWarnings } from "../../../src/operator/issuer/issuer-key.js";
import {
  describeIssuer,
  fetchRootDocuments,
  issuerCost,
  issuerReport,
  writePublicFiles,
} from "../../../src/operator/issuer/issuer-report.js";
import { renewFirstRootCrl } from "../../../src/operator/issuer/root-lists.js";
import { createIssuerChain, expectContinues, leafIssuer, usableIssuers } from "../../../src/issuer/core/chain.js";
import { approvalCode, chainKind } from "../../../src/issuer/core/chain-kind.js";
import { isListed } from "../../../src/ca/core/roots/root-crl.js";
import { decodeIssuerRecord, encodeIssuerRecords } from "../../../src/issuer/core/record.js";
import { rootWarnings } from "../../../src/issuer/core/root-deadlines.js";
import { addLaterRoot, adoptRoot, createRoot, openRoot, openRootOf } from "../../../src/operator/mesh/root-ca.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../errors.js";
import { BUILT_SOURCES, run, withTool } from "../../tools.js";
import { madeChain, plainKey } from "../../issuer/core/made-chain.js";
import {
  CRL_LIFETIME,
  DAY,
  MESH_ID,
  type OperatorWorld,
  issuerKey,
  operatorWorld,
  recordsOf,
} from "./operator-world.js";
import { expectDeviceKey } from "../../../src/base/encoding/certified-key.js";

describe("the operator of the P-256 issuer", () => {
  let folder: string;
  let world: OperatorWorld;
  beforeEach(async () => {
    folder = await scratchFolder();
    world = await operatorWorld(folder);
  });
  afterEach(removeScratchFolders);

  const numbers = (): number[] => world.served().issuers.map(({ number }) => number);
  /** Returns the folder with its new root. */
  async function replaceFirstRoot(): Promise<OperatorWorld["keeper"]> {
    const { sealer, root } = world.keeper;
    const next = await addLaterRoot(world.path, (empty) => createRoot(empty, sealer, "Next", world.state.now));
    Object.assign(world.trust, { rootCertificate: next, replacedRoots: [root.certificate] });
    return { ...world.keeper, root: await openRootOf(next, world.path, sealer) };
  }
  const warnings = (): string[] =>
    rootWarnings({ chain: world.served(), firstRootCrl: undefined }, world.state.generation, world.state.now);

  it("certifies the committee's key under a second root, and signs nothing when it is repeated", async () => {
    const { chain, isChanged, members } = await world.operator().add();
    expect({ isChanged, members, wanted: chain.wanted }).to.deep.equal({
      isChanged: true,
      members: 4,
      wanted: undefined,
    });
    const issuer = leafIssuer(world.served(), 1, world.state.now);
    expect(issuer?.certificate.key).to.deep.equal(issuerKey(1).key);
    expect(chain.root.key).not.to.deep.equal(world.keeper.root.key);
    expect(warnings()).to.deep.equal([]);
    const again = await world.operator().add({ confirm: () => Promise.reject(new Error("asked again")) });
    expect([again.isChanged, again.chain.sequence]).to.deep.equal([false, chain.sequence]);
  });

  it("certifies its key again for other own names, and a revocation lists each of these certificates", async () => {
    const issuers = [(await world.operator().add()).chain.issuers[0]?.certificate as X509Certificate];
    expect((await world.operator().constrain()).isChanged).to.equal(false);
    for (const names of [["example.test"], ["10.20.0.0/16"]]) {
      world.state.names = names;
      expect((await world.operator().constrain()).isChanged).to.equal(true);
      issuers.push(world.served().issuers[0]?.certificate as X509Certificate);
    }
    expect((await world.operator().constrain()).isChanged).to.equal(false);
    expect(issuers.map((one) => isPermittedBy(one, "www.example.test"))).to.deep.equal([false, true, false]);
    expect(issuers.map((one) => isPermittedBy(one, "10.20.3.4"))).to.deep.equal([false, false, true]);
    expect(new Set(issuers.map(({ key, notAfter }) => `${key.bytes} ${notAfter}`)).size).to.equal(1);
    expect(new Set(issuers.map(({ serial }) => serial.join())).size).to.equal(3);
    await world.operator().revoke(1, "compromised");
    expect(issuers.map((one) => isListed(world.served().rootCrl, one))).to.deep.equal([true, true, true]);
    await world.operator().renew();
    expect(isPermittedBy(world.served().issuers[0]?.certificate as X509Certificate, "10.20.3.4")).to.equal(true);
  });

  it("states the cost with the mesh's numbers", () => {
    expect(issuerCost(quorumOf(7)).join(" ")).to.match(/experimental.* Any 3 of the 7 members .* need 5\./);
  });

  it("creates nothing with open admission, without confirmation, or without validators", async () => {
    const before = await readdir(world.path);
    expect(await codeOf(world.operator().add({ confirm: () => Promise.reject({ code: "no" }) }))).to.equal("no");
    expect(await codeOf(world.operator().renew())).to.equal("no-issuer");
    world.state.down = new Set([0, 1, 2]);
    expect(await codeOf(world.operator().add())).to.equal("validators-unreachable");
    world.state.hasOpenAdmission = true;
    expect(await codeOf(world.operator().add())).to.equal("open-admission");
    expect(await readdir(world.path)).to.deep.equal(before);
  });

  it("certifies no key whose record the swarm has not signed for this number and generation", async () => {
    const forged = { signer: 2, key: plainKey(66) };
    for (const records of [recordsOf(1, 1, forged), recordsOf(2, 1), recordsOf(1, 2), Uint8Array.of(0xff)]) {
      world.state.records = () => records;
      expect(await codeOf(world.operator().add())).to.equal("issuer-key-missing");
      expect(numbers()).to.deep.equal([]);
    }
    expect(warnings(), "in the ten minutes for a first key").to.deep.equal([]);
    world.state.now += 600;
    expect(warnings()).to.have.length(1);
    world.state.records = (_, position) => recordsOf(1, 1, position < 3 ? forged : {});
    await world.operator().add();
    expect(world.served().issuers[0]?.certificate.key).to.deep.equal(issuerKey(1).key);
  });

  it("certifies a key that only its proposer names once another member has stored the record", async () => {
    world.state.records = (_, position) => (position === 0 ? recordsOf(1, 1) : encodeIssuerRecords([]));
    const stored = new Map<number, Uint8Array>();
    let reachable = 1;
    world.state.onRecord = (position, record) => {
      if (position >= reachable) throw new Error("refused");
      stored.set(position, record);
    };
    expect(await world.operator().add().catch(String)).to.include("only 1 members have stored its record");
    expect(numbers()).to.deep.equal([]);
    reachable = 2;
    await world.operator().add();
    expect(numbers()).to.deep.equal([1]);
    expect(encodeIssuerRecords([decodeIssuerRecord(stored.get(1) as Uint8Array)])).to.deep.equal(recordsOf(1, 1));
  });

  it("signs only the revocation of a compromised issuer while f + 1 members are silent", async () => {
    await world.operator().add();
    world.state.down = new Set([2, 3]);
    expect((await errorOf(world.operator().renewCrl())).code).to.equal("validators-unreachable");
    expect((await errorOf(world.operator().revoke(1, "compromised"))).code).to.equal("not-published");
    expect(numbers()).to.deep.equal([]);
  });

  it("names the validators that lack the chain, and needs t of them for a key", async () => {
    world.state.down = new Set([2, 3]);
    expect((await errorOf(world.operator().add())).code, "nothing is signed").to.equal("validators-unreachable");
    // They fail after they have answered the first request.
    let effects = 0;
    world.state.down = new Set();
    world.state.onEffect = () => void (++effects === 5 && (world.state.down = new Set([2, 3])));
    const { code, message } = await errorOf(world.operator().add());
    expect([code, message.includes("validator-3: no connection")]).to.deep.equal(["not-published", true]);
    expect(warnings(), "while the first key may still come").to.deep.equal([]);
    world.state.now += 600;
    expect(warnings().join()).to.include("no P-256 issuer is certified");
    world.state.down = new Set([3]);
    expect((await world.operator().add()).failures).to.deep.equal(["validator-3: no connection"]);
  });

  it("ends with one key when add, renew or revoke is repeated after a kill at any request or signature", async () => {
    const commands = [
      { run: () => world.operator().add(), issuers: [1], listed: 0 },
      { run: () => world.operator().renew(true), issuers: [1, 2], listed: 0 },
      { run: () => world.operator().revoke(1, "replaced"), issuers: [2], listed: 1 },
    ];
    let kills = Infinity;
    for (let allowed = 0; kills > 0; allowed++) {
      world = await operatorWorld(await scratchFolder());
      kills = 0;
      for (const command of commands) {
        let effects = 0;
        world.state.onEffect = () => {
          if (effects++ >= allowed) throw new Error("killed");
        };
        await command.run().catch(() => undefined);
        if (effects > allowed) kills++;
        world.state.onEffect = () => undefined;
        world.state.now += 10;
        const { chain, members } = await command.run();
        const found = { issuers: numbers(), listed: chain.rootCrl.entries.length, members };
        expect(found, `after ${allowed} effects`).to.deep.equal({
          issuers: command.issuers,
          listed: command.listed,
          members: 4,
        });
      }
      if (kills === 0) expect(allowed).to.be.above(15);
    }
  });

  it("renews a week before it warns, with an overlap, and an issuer for leaves at any time", async () => {
    const { state } = world;
    const begun = state.now;
    await world.operator().add();
    state.now = begun + 52 * DAY;
    expect((await world.operator().renew()).isChanged).to.equal(false);
    state.now = begun + 59 * DAY;
    expect(warnings()).to.deep.equal([]);
    state.now = begun + 60 * DAY;
    expect(warnings().join()).to.match(/issuer's certificate expires at .* mesh issuer renew/);

    await world.operator().renew();
    expect([numbers(), warnings()]).to.deep.equal([[1, 2], []]);
    const at = (seconds: number) => ({
      leaves: leafIssuer(world.served(), 1, state.now + seconds)?.number,
      lists: usableIssuers(world.served(), 1, state.now + seconds).map(({ number }) => number),
    });
    expect(at(CRL_LIFETIME)).to.deep.equal({ leaves: 1, lists: [1, 2] });
    expect(at(2 * CRL_LIFETIME)).to.deep.equal({ leaves: 2, lists: [1, 2] });
    expect(at(31 * DAY)).to.deep.equal({ leaves: 2, lists: [2] });
    state.now += DAY;
    expect(await codeOf(world.operator().renew(true))).to.equal("issuers-overlap");

    // A weekly timer, past the end of the root's first CRL.
    for (let week = 0; week < 60; week++) {
      state.now += 7 * DAY;
      expect([warnings(), at(0).leaves !== undefined], `week ${week}`).to.deep.equal([[], true]);
      await world.operator().renew();
    }
    expect(world.served().rootCrl.entries).to.deep.equal([]);
  });

  it("replaces and lists the issuer of a replaced generation at once", async () => {
    const { chain } = await world.operator().add();
    world.state.generation = 2;
    expect(warnings().join()).to.include("no P-256 issuer is certified for generation 2");
    await world.operator().renew();
    expect([numbers(), leafIssuer(world.served(), 2, world.state.now)?.number]).to.deep.equal([[2], 2]);
    const [{ serial, reason } = {}] = world.served().rootCrl.entries;
    expect([serial, reason]).to.deep.equal([chain.issuers[0]?.certificate.serial, "replaced"]);
  });

  it("gives up a number whose key does not come, and knows no other numbers", async () => {
    world.state.records = (number) => recordsOf(number, 1, { signer: number === 1 ? 2 : 1 });
    expect(await codeOf(world.operator().add())).to.equal("issuer-key-missing");
    expect(await codeOf(world.operator().revoke(2, "replaced"))).to.equal("issuer-number-unknown");
    await world.operator().revoke(1, "replaced");
    await world.operator().renew();
    expect(numbers()).to.deep.equal([2]);
  });

  it("does not bring back a revoked issuer from a backup of its folder", async () => {
    await world.operator().add();
    await cp(world.path, join(folder, "backup"), { recursive: true });
    await world.operator().revoke(1, "compromised");
    await rm(world.path, { recursive: true });
    await rename(join(folder, "backup"), world.path);
    const { chain } = await world.operator().renewCrl(10 * DAY);
    expect([numbers(), chain.rootCrl.entries.length]).to.deep.equal([[], 1]);
    expect(chain.rootCrl.nextUpdate - chain.rootCrl.thisUpdate).to.equal(10 * DAY);
  });

  it("keeps revocations from after its folder's backup when it replaces a stolen root key", async () => {
    await world.operator().add();
    await cp(world.path, join(folder, "backup"), { recursive: true });
    const { issuers } = (await world.operator().renew(true)).chain;
    const last = (await world.operator().revoke(1, "compromised")).chain;
    const { rootCrl } = last;
    await rm(world.path, { recursive: true });
    await rename(join(folder, "backup"), world.path);
    Object.assign(world.trust, { wasRootStolen: true });
    const keeper = await replaceFirstRoot();
    const { chain } = await world.operator(keeper).constrain();
    expect(numbers()).to.deep.equal([]);
    // The folder does not know issuer 2, which a thief of both root keys could have certified.
    expect(issuers.map(({ certificate }) => isListed(chain.rootCrl, certificate))).to.deep.equal([true, true]);
    expect(chain.rootCrl.entries[0]).to.deep.equal(rootCrl.entries[0]);
    expect(chain.rootCrl.number).to.be.above(rootCrl.number);
    expect(() => expectContinues(chain, last), "validators need no approval").not.to.throw();
    await world.operator(keeper).renew();
    expect(numbers()).to.deep.equal([3]);
  });

  it("continues an issuer's certificates from after its folder's backup when it replaces a stolen root key", async () => {
    await world.operator().add();
    await cp(world.path, join(folder, "backup"), { recursive: true });
    let last = world.served();
    for (const name of ["one.test", "two.test"]) {
      world.state.names = [name];
      last = (await world.operator().constrain()).chain;
    }
    await rm(world.path, { recursive: true });
    await rename(join(folder, "backup"), world.path);
    Object.assign(world.trust, { wasRootStolen: true });
    const { chain } = await world.operator(await replaceFirstRoot()).constrain();
    expect(() => expectContinues(chain, last), "validators need no approval").not.to.throw();
  });

  it("keeps a revocation that a thief of the root key and one member leave out of a later chain", async () => {
    const { chain: before } = await world.operator().add();
    await world.operator().revoke(1, "compromised");
    const sign = (message: Uint8Array) => world.keeper.root.sign("thief", message);
    const { encoded } = await createIssuerChain({ ...before, sequence: 9 }, sign);
    Object.assign(world.mesh().holders[3] ?? {}, { request: async () => encoded });
    const { chain } = await world.operator().renewCrl();
    expect([numbers(), chain.rootCrl.entries.length]).to.deep.equal([[], 1]);
  });

  it("replaces a lost P-256 root only when asked to, and only under a new key of the first root", async () => {
    const { chain } = await world.operator().add();
    await rm(join(world.path, "p256"), { recursive: true });
    expect(await codeOf(world.operator().renew(true))).to.equal("p256-root-differs");
    expect(await codeOf(world.operator().add({ replaceRoot: true }))).to.equal("p256-root-fixed");
    expect(world.served().sequence).to.equal(chain.sequence);
    const keeper = await replaceFirstRoot();
    expect(await codeOf(world.operator(keeper).constrain())).to.equal("p256-root-differs");
    await world.operator(keeper).add({ replaceRoot: true });
    expect(numbers()).to.deep.equal([2]);
    expect(world.served().root.key).not.to.deep.equal(chain.root.key);
  });

  it("says that the first root's key was replaced if only the P-256 root is missing afterwards", async () => {
    await world.operator().add();
    await rm(join(world.path, "p256"), { recursive: true });
    const { code, message, advice } = await errorOf(world.operator(await replaceFirstRoot()).followFirstRoot());
    expect([code, message.split(",")[0]]).to.deep.equal(["p256-root-differs", "the root key was replaced"]);
    expect(advice).to.include("mesh issuer add --replace-root");
  });

  it("names stopped validators beside those that wait for an approval", async () => {
    for (const [i, holder] of world.mesh().holders.entries()) {
      const { request } = holder;
      const refusal = new SwarmkeepError("not approved", { kind: "refused", code: "not-approved", advice: "" });
      const stopped = new Error("no connection");
      const refusing: typeof request = (path, body) =>
        i === 3 ? Promise.reject(stopped) : body ? Promise.reject(refusal) : request(path);
      Object.assign(holder, { request: refusing });
    }
    const { message, advice } = await errorOf(world.operator().add());
    const [a, b, c, d] = world.mesh().holders.map(({ endpoint }) => endpoint);
    expect(message).to.include(`${a}, ${b}, ${c}: not approved; ${d}: no connection`);
    expect(advice).to.include("start any validator that is stopped");
  });

  it("gives the code for the operators if validators need an approval of the P-256 root", async () => {
    for (const holder of world.mesh().holders) {
      const { request } = holder;
      const refusal = new SwarmkeepError("not approved", { kind: "refused", code: "not-approved", advice: "" });
      const refusing: typeof request = (path, body) => (body ? Promise.reject(refusal) : request(path));
      Object.assign(holder, { request: refusing });
    }
    const { message, advice } = await errorOf(world.operator().add());
    expect(message).to.match(/^the P-256 root awaits approval: only 0 members/);
    expect(message.split("not approved"), message).to.have.length(2);
    const signed = chainKind(world.trust, nativeSignatures).verify(
      await readFile(join(world.path, "issuer-chain.cbor")),
    );
    expect(advice).to.include(`validator approve-p256-root ${approvalCode(signed)}`);
  });

  it("does not report that it keeps the root while it repeats a replacement that waits for approvals", async () => {
    await world.operator().add();
    await rm(join(world.path, "p256"), { recursive: true });
    const keeper = await replaceFirstRoot();
    const refusal = new SwarmkeepError("not approved", { kind: "refused", code: "not-approved", advice: "" });
    for (const holder of world.mesh().holders) {
      const { request } = holder;
      const refusing: typeof request = (path, body) => (body ? Promise.reject(refusal) : request(path));
      Object.assign(holder, { request: refusing });
    }
    let kept = 0;
    const add = () => codeOf(world.operator(keeper).add({ replaceRoot: true, onRootKept: () => void kept++ }));
    expect([await add(), await add(), kept]).to.deep.equal(["not-published", "not-published", 0]);
  });

  it("reports a first chain by a thief of the root key, and replaces it whatever its numbers", async () => {
    const sign = (message: Uint8Array) => world.keeper.root.sign("thief", message);
    const made = await madeChain({ meshId: MESH_ID, now: world.state.now });
    const numbered = { ...made.chain, sequence: Number.MAX_SAFE_INTEGER, lastNumber: 0xffff_ffff };
    const { encoded } = await createIssuerChain(numbered, sign);
    for (const { chain } of world.validators) await chain.take(encoded);
    expect(await codeOf(world.operator().add())).to.equal("p256-root-differs");
    Object.assign(world.trust, { wasRootStolen: true });
    await world.operator(await replaceFirstRoot()).add({ replaceRoot: true });
    expect(numbers()).to.deep.equal([1]);
    expect(world.served().root.key).not.to.deep.equal(made.chain.root.key);
  });

  it("renews an ending P-256 root with --replace-root too, before and after its end, and only once", async () => {
    for (const days of [-300, 300]) {
      const { root } = (await world.operator().add()).chain;
      world.state.now = root.notAfter + days * DAY;
      expect((await world.operator().add()).chain.root.key).to.deep.equal(root.key);
      expect(warnings().join()).to.contain("mesh issuer renew-root");
      const renewed = (await world.operator().add({ replaceRoot: true })).chain.root;
      expect([renewed.key, renewed.subject]).to.deep.equal([root.key, root.subject]);
      expect(renewed.notAfter).to.be.above(root.notAfter + 6_000 * DAY);
      expect(warnings()).to.deep.equal([]);
      expect(await world.operator().add({ replaceRoot: true })).to.include({ isChanged: false });
    }
  });

  it("reports that it keeps the root which its folder has, if asked for another", async () => {
    let kept = 0;
    const onRootKept = (): void => void kept++;
    for (const _ of [1, 2]) await world.operator().add({ onRootKept });
    expect(kept).to.equal(0);
    expect(await world.operator().add({ replaceRoot: true, onRootKept })).to.include({ isChanged: false });
    expect(kept).to.equal(1);
  });

  it("keeps former issuers revoked under a new certificate for the same root key", async () => {
    const { chain } = await world.operator().add();
    const { issuers } = (await world.operator().renew(true)).chain;
    await world.operator().revoke(1, "compromised");
    const path = join(world.path, "p256");
    const second = await openRoot(path, world.keeper.sealer);
    const sign = (tbs: Uint8Array): Promise<Uint8Array> => second.sign("root", tbs);
    const fields = { ...chain.root, commonName: "Renewed", serial: new Uint8Array(16).fill(2), sign };
    await writeFile(
      join(path, "root.pem"),
      pem("CERTIFICATE", await createRootCertificate({ ...fields, key: expectDeviceKey(fields.key) })),
    );
    const { rootCrl } = (await world.operator().add({ replaceRoot: true })).chain;
    expect(numbers()).to.deep.equal([3]);
    expect(issuers.map(({ certificate }) => isListed(rootCrl, certificate))).to.deep.equal([true, true]);
    expect(rootCrl.entries.map(({ reason }) => reason)).to.deep.equal(["compromised", "replaced"]);
  });

  it("gives verifiers time for a new issuer's CRL also if its certification failed a day before", async () => {
    await world.operator().add();
    const { root } = world.keeper;
    const sign: typeof root.sign = (name, message) =>
      name === "issuer-chain-4" ? Promise.reject(new Error("wrong PIN")) : root.sign(name, message);
    const failing = world.operator({ ...world.keeper, root: { ...root, sign } });
    expect(await failing.renew(true).catch(String)).to.include("wrong PIN");
    world.state.now += DAY;
    const { issuers } = (await world.operator().renew()).chain;
    expect(issuers[1]?.leavesFrom).to.equal(world.state.now + 2 * CRL_LIFETIME);
  });

  it("reports the state, and a committee without a record of its epoch", async () => {
    const { holders } = world.mesh();
    const { now } = world.state;
    const lines = async () =>
      describeIssuer(issuerReport(await fetchRootDocuments(world.mesh(), holders), 1, now), now);
    expect(await lines()).to.deep.equal([]);
    await world.operator().add();
    await world.operator().renew(true);
    expect((await lines())[0]).to.match(/^P-256 root .*, until \d{4}-/);
    expect((await lines()).slice(2).join("\n")).to.match(
      /1 \(experimental\).*leaves and CRLs\n.* 2 .*signs CRLs, and leaves from/,
    );
    const members = holders.map((holder) => ({ ...holder, request: async () => recordsOf(1, 1) }));
    expect(await handoverWarnings(members, [1], { epoch: 1, needed: 3 })).to.deep.equal([]);
    expect((await handoverWarnings(members, [1], { epoch: 2, needed: 3 })).join()).to.include(
      "only 0 members of epoch 2",
    );
  });

  withTool("openssl", "roots and their CRLs with OpenSSL", () => {
    const file = (name: string): string => join(folder, "public", name);
    /** Verifies an issuer's certificate with the public files of a root. */
    async function verdict(root: "root" | "p256-root", { encoded }: X509Certificate): Promise<string> {
      const mesh = world.mesh();
      await writePublicFiles(join(folder, "public"), mesh, await fetchRootDocuments(mesh, mesh.holders));
      const trust = [
        "-x509_strict",
        "-crl_check_all",
        "-CAfile",
        file(`${root}.pem`),
        "-CRLfile",
        file(`${root}-crl.pem`),
      ];
      const { code, stderr } = await run("openssl", ["verify", ...trust], pem("CERTIFICATE", encoded));
      return code === 0 ? "accepted" : (/lookup: (.*)/.exec(stderr)?.[1] ?? stderr);
    }
    async function externalRoot(name: string, usage = "keyCertSign,cRLSign"): Promise<string> {
      const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", join(folder, name)];
      const profile = [
        "-addext",
        "basicConstraints=critical,CA:TRUE,pathlen:1",
        "-addext",
        `keyUsage=critical,${usage}`,
      ];
      return (await run("openssl", ["req", "-x509", ...key, "-subj", `/CN=${name}`, "-days", "900", ...profile]))
        .stdout;
    }

    it("has the portable profile, for 90 days, and a CRL that lists a revoked issuer", async () => {
      const { certificate } = (await world.operator().add()).chain.issuers[0] ?? expect.fail();
      const { stdout } = await run("openssl", ["x509", "-noout", "-text"], pem("CERTIFICATE", certificate.encoded));
      const constraints = /Name Constraints: *\n([^]*?)X509v3/.exec(stdout)?.[1];
      expect(constraints).to.include("DNS:07070707.swarm.internal").and.include("IP:127.0.0.1").and.not.include("URI");
      expect(stdout).to.include("CA:TRUE, pathlen:0").and.include("URI:http://localhost/crl/mesh-p256-root.crl");
      expect(certificate.notAfter - certificate.notBefore + 1).to.equal(90 * DAY);
      expect(await verdict("p256-root", certificate)).to.equal("accepted");
      await world.operator().revoke(1, "compromised");
      expect(await verdict("p256-root", certificate)).to.equal("certificate revoked");
      expect((await run("openssl", ["crl", "-noout", "-text", "-in", file("p256-root-crl.pem")])).stdout).to.include(
        "CA Compromise",
      );
    });

    it("gives the first root a CRL, which keeps the generations that it has listed", async () => {
      world.state.generation = 2;
      const sign = (more = {}) =>
        renewFirstRootCrl({ keeper: world.keeper, mesh: world.mesh(), now: world.state.now, ...more });
      const verdicts = async () => [
        await verdict("root", await world.crossCertificate(1)),
        await verdict("root", await world.crossCertificate(2)),
      ];
      await sign();
      expect(await verdicts()).to.deep.equal(["accepted", "accepted"]);
      expect(await codeOf(sign({ revoke: { generation: 2, reason: "replaced" } }))).to.equal("generation-in-office");
      expect(await codeOf(sign({ revoke: { generation: 3, reason: "replaced" } }))).to.equal("generation-uncertified");
      for (const _ of [1, 2]) await sign({ revoke: { generation: 1, reason: "replaced" } });
      await sign();
      expect(await verdicts()).to.deep.equal(["certificate revoked", "accepted"]);
      const { list } = await sign({ ifDue: true });
      expect([list.number, list.entries.length]).to.deep.equal([4, 1]);
      expect(world.served()).to.equal(undefined);
    });

    it("asks roots whose keys are elsewhere for each signature once, although days pass", async () => {
      const [first, external] = [await externalRoot("first"), await externalRoot("second")];
      world = await operatorWorld(await scratchFolder(), async (path) => {
        await adoptRoot(path, first);
        await mkdir(join(path, "to-sign"));
        return openRoot(path, await openSealer(join(path, "seal.json"), "passphrase", LIGHT_KDF));
      });
      expect(await codeOf(world.operator().add({ external: first }))).to.equal("same-root");
      const unfit = await externalRoot("unfit", "keyCertSign");
      expect(await codeOf(world.operator().add({ external: unfit }))).to.equal("root-cannot-sign-crls");
      const asked: string[] = [];
      for (let round = 0; round < 4; round++) {
        const { code, details } = await errorOf(world.operator().add({ external }));
        expect(code).to.equal("root-signature-needed");
        const [message, signature] = [String(details["message"]), String(details["signature"])];
        asked.push(message.slice(world.path.length + 1));
        const key = join(folder, message.includes("p256") ? "second" : "first");
        await run("openssl", ["dgst", "-sha256", "-sign", key, "-out", signature, message]);
        world.state.now += DAY;
      }
      await world.operator().add({ external });
      expect(asked).to.deep.equal([
        "p256/to-sign/root-crl-1.bin",
        "to-sign/issuer-chain-1.bin",
        "p256/to-sign/issuer-1.bin",
        "to-sign/issuer-chain-2.bin",
      ]);
      expect(pem("CERTIFICATE", world.served().root.encoded)).to.equal(external);
      expect(numbers()).to.deep.equal([1]);
    });
  });

  withTool("softhsm2-util", "roots in a token", () => {
    // In a process of its own: SoftHSM reads its configuration once.
    it("adds and renews the issuer in one run with both roots in a token, and no key in a file", async () => {
      const configuration = join(folder, "softhsm2.conf");
      await writeFile(configuration, `directories.tokendir = ${folder}\nlog.level = ERROR\n`);
      const variables = [`SOFTHSM2_CONF=${configuration}`, "SWARMKEEP_PIN=2468"];
      const token = ["--init-token", "--free", "--label", "roots", "--pin", "2468", "--so-pin", "13579"];
      await run("env", [...variables, "softhsm2-util", ...token]);
      const program = new URL("token-roots.ts", import.meta.url).pathname;
      const own = await scratchFolder();
      const { stdout, stderr } = await run(
        "env",
        [...variables, process.execPath, ...BUILT_SOURCES, program, own],
        "",
        90,
      );
      expect(stdout.trim(), stderr).to.equal(JSON.stringify({ otherKey: "root-key-differs", issuers: [1, 2] }));
      for (const path of [join(own, "operator"), join(own, "operator", "p256")]) {
        expect(await readdir(path)).not.to.include("root-key.sealed");
        expect(await readFile(join(path, "root-token.json"), "utf8")).to.include('"token": "roots"');
      }
    });
  });
});
