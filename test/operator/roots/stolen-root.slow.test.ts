/** A thief has a copy of the root key, and publishes certificates with the true keys and other names. On real contracts. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { network } from "hardhat";

import { fromHex0x, toHex0x } from "../../../src/base/encoding/hex.js";
import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import type { Route } from "../../../src/base/net/server.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { encodeBundle } from "../../../src/ca/core/bundle.js";
import { committeeListPayload, committeeListToSign, encodeCommitteeList } from "../../../src/ca/core/committee-list.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { committeeListRoute } from "../../../src/ca/node/public-routes.js";
import { PATH, encodePartialAnswer } from "../../../src/committee/core/api.js";
import { readCertifiedState, readRoots } from "../../../src/operator/mesh/root-state.js";
import { Refusal } from "../../../src/base/encoding/refusal.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { hostTexts } from "../../../src/ca/core/names/validator-hosts.js";
import { successionValues } from "../../../src/ca/core/roots/root-steps.js";
import { checkAuthorship, checkLeftOut, checkRootKey } from "../../../src/commands/doctor/root-checks.js";
import { leftOutStatus } from "../../../src/commands/mesh/left-out.js";
import { readOperatedMesh } from "../../../src/operator/issuer/operated-mesh.js";
import {
  certifyGroupKeys,
  groupFacts,
  newestCrossCertificate,
  postCertificate,
} from "../../../src/operator/mesh/certification.js";
import { namesOf } from "../../../src/operator/mesh/certified-names.js";
import {
  addLaterRoot,
  createRoot,
  laterKeyFolder,
  openRoot,
  openRootOf,
  selectRoot,
} from "../../../src/operator/mesh/root-ca.js";
import { ROOT_REPLACEMENT } from "../../../src/operator/proposals/kinds/root-replacement.js";
import {
  type RootWork,
  adoptCertificates,
  nameSpare,
  proposeReplacement,
  renewRoot,
  replaceRoot,
} from "../../../src/operator/roots/root-operator.js";
import { fingerprintOf } from "../../../src/base/runtime/mesh-file.js";
import { p256HolderOf } from "../../../src/testing/keys.js";
import { closeAll, serve as serveRoutes } from "../../base/net/server-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { makeRoot } from "../../ca/core/fixtures.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { openLedger } from "../../committee/client/mesh-ledger.js";
import { GROUP_SECRET, ROOT_SECRET, blsSign, deployMesh, genesisOf, officeOf, submit } from "../../contracts/mesh.js";
import { install } from "../../contracts/move-fixture.js";
import { codeOf, errorOf } from "../../errors.js";
import { serve } from "../../ledger/support/serve.js";
import { runningOverlap } from "../../../src/ca/client/roots/ledger-overlap.js";
import { expectOverlapMayEnd } from "../../../src/operator/mesh/former-root.js";
import { readDeadlines } from "../../../src/operator/mesh/mesh-deadlines.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { createSpare } from "../../../src/operator/roots/spare-folder.js";
import { TO_RECIPIENT } from "../../backup-key.js";

const YEAR = 365 * 86_400;
const OWN = { hosts: ["own.test"], names: ["example.test"], shared: ["own.test"], crlUrl: "http://own.test/mesh.crl" };
const THIEF = { hosts: ["thief.test"], names: ["added.test"], shared: ["thief.test"], crlUrl: "http://thief.test/a" };

describe("the founder of a mesh whose root key is stolen", function () {
  this.timeout(120_000);
  let world: Awaited<ReturnType<typeof open>>;
  before(async () => void (world = await open()));
  beforeEach(() => world.reset());
  afterEach(closeAll);
  after(async () => {
    await world.close();
    await removeScratchFolders();
  });

  async function open() {
    const mesh = await deployMesh(await network.create(), 1n, { isGenuine: true });
    await submit(mesh, await genesisOf(mesh));
    await install(mesh, officeOf(mesh));
    const now = Math.floor(Date.now() / 1_000);
    const holder = p256HolderOf(ROOT_SECRET);
    const certificate = await makeRoot(holder, { notBefore: now - 100, notAfter: now + YEAR });
    const sealer = await openSealer(join(await scratchFolder(), "seal.json"), "passphrase", LIGHT_KDF);
    const hooks = { beforeRequest: async (): Promise<unknown> => undefined };
    const { provider } = mesh.on;
    const served = await serve({ request: (asked) => hooks.beforeRequest().then(() => provider.request(asked)) });
    const ledger = await openLedger(mesh, [served.url]);
    Object.assign(ledger.mesh, { rootCertificate: certificate, rootFingerprint: fingerprintOf(certificate) });
    const send = ({ to, data }: { to: string; data: string }) => mesh.stranger.sendTransaction({ to, data });
    const { restore } = await mesh.on.networkHelpers.takeSnapshot();
    return {
      mesh,
      ledger,
      hooks,
      reset: restore,
      /** Returns a new folder with the root key. */
      async folder(): Promise<RootWork> {
        const path = await scratchFolder();
        await selectRoot(path, certificate);
        const sign = async (_: string, message: Uint8Array) => holder.sign(message);
        const root = { certificate, key: holder.key, keptIn: "file", folder: path, sign };
        const folder = { path, file: (...names: string[]) => join(path, ...names) };
        return { operator: { folder, root, sealer }, ledger, sender: { send }, now } as never;
      },
      async close() {
        ledger.close();
        await served.close();
      },
    };
  }

  async function certify({ ledger, operator, sender }: RootWork, content: typeof OWN, facts = {}): Promise<void> {
    const { hosts, crlUrl, ...names } = content;
    const all = { ...(await groupFacts(ledger)), crlUrl, ...facts };
    await postCertificate(ledger, operator.root, sender, { facts: all, hosts: { dns: hosts, ip: [] }, ...names });
  }

  /** Returns the founder's folder after the founder and then the thief have certified their names. */
  async function robbed(): Promise<RootWork> {
    const founder = await world.folder();
    await certify(founder, OWN);
    await certify(await world.folder(), THIEF);
    return founder;
  }

  const newKey = ({ operator, now }: RootWork): Promise<Uint8Array> =>
    addLaterRoot(operator.folder.path, (empty) => createRoot(empty, operator.sealer, "Second", now - 100));

  type Proposed = Awaited<ReturnType<typeof proposeReplacement>>;

  /** Submits a proposal in place of the committee. */
  async function accept({ ledger, operator }: RootWork, { proposal }: Proposed): Promise<void> {
    const next = decodeX509Certificate(Buffer.from(proposal.certificate.slice(2), "hex"), "root");
    const values = successionValues(1, next, false);
    const old = await operator.root.sign("", statementDigest(ledger.separator("anchor"), "RootSuccession", values));
    const digest = ROOT_REPLACEMENT.digest(proposal);
    const consent = await (await openRootOf(next.encoded, operator.folder.path, operator.sealer)).sign("", digest);
    const link = { ...values, isSpare: false, r: old.slice(0, 32), s: old.slice(32) };
    const terms = [next.encoded, proposal.overlapUntil, proposal.expiry] as const;
    const signatures = [consent.slice(0, 32), consent.slice(32), blsSign(GROUP_SECRET, digest)] as const;
    await world.mesh.anchor.replaceRoot(link, ...terms, ...signatures);
  }

  /** Expects a replacement to stop for the overlap, and signs the requested file. The old key counts as external. */
  async function signForOverlap(work: RootWork, { proposal }: Proposed): Promise<void> {
    const { code, details } = await errorOf(replaceRoot(work, proposal, () => Promise.resolve()));
    expect(code).to.equal("overlap-would-end");
    const signature = await work.operator.root.sign("", await readFile(String(details["message"])));
    await writeFile(String(details["signature"]), p256.Signature.fromBytes(signature).toBytes("der"));
  }

  async function complete(work: RootWork, proposed: Proposed) {
    await accept(work, proposed);
    return finish(work, proposed);
  }

  /** Continues an accepted replacement, and returns what the new root and the P-256 issuer then get. */
  async function finish(work: RootWork, { proposal }: Proposed) {
    await replaceRoot(work, proposal, () => Promise.resolve());
    const { hosts, names, crlUrl } = await (await readOperatedMesh(work.ledger)).keys();
    const own = hostTexts(hosts).filter((host) => !host.endsWith(".swarm.internal"));
    return { hosts: own, names, shared: hosts.shared, crlUrl };
  }

  it("lets each further cross-certificate of a generation begin a second later, and serves it at once", async () => {
    const founder = await world.folder();
    const starts: number[] = [];
    for (const content of [OWN, THIEF, OWN]) {
      await certify(founder, content);
      starts.push((await newestCrossCertificate(founder.ledger))?.notBefore ?? 0);
    }
    expect(starts.map((start) => start - (starts[0] ?? 0))).to.deep.equal([0, 1, 2]);
  });

  describe("or is replaced with an overlap", () => {
    /** Returns a function that certifies other names under the new root. */
    async function inOverlap(oldKey: "kept" | "lost") {
      const founder = await world.folder();
      const { ledger, operator, sender } = founder;
      await certify(founder, OWN);
      await complete(founder, await proposeReplacement(founder, await newKey(founder), false, 20 * 86_400));
      const next = await openRoot(operator.folder.path, operator.sealer);
      const root = oldKey === "kept" ? { ...next, openOther: async () => operator.root } : next;
      const content = { facts: await groupFacts(ledger), hosts: { dns: OWN.hosts, ip: [] }, shared: OWN.shared };
      return (names: string[], endOverlap = false) =>
        postCertificate(ledger, root, sender, { ...content, names }, { endOverlap });
    }
    async function namesUnderOldRoot() {
      const { projection } = await readCertifiedState(world.ledger);
      return runningOverlap(projection, projection.time)?.certificates.flatMap((one) => namesOf(one).names);
    }
    const deadline = async () => (await readDeadlines(world.ledger)).find(({ subject }) => subject === "root-overlap");

    it("has the old key certify new names too, and is warned of the overlap's end", async () => {
      await (
        await inOverlap("kept")
      )(["more.test"]);
      expect(await namesUnderOldRoot()).to.deep.equal(["more.test"]);
      const { overlapUntil } = await readRoots(world.ledger);
      expect(await deadline()).to.include({ ends: overlapUntil, warnsFrom: overlapUntil - 30 * 86_400 });
      await world.mesh.on.networkHelpers.time.increaseTo(overlapUntil);
      expect(await deadline()).to.equal(undefined);
    });

    it("ends the overlap by new names without the old key, or by another replacement, only when asked", async () => {
      const permit = await inOverlap("lost");
      await permit(OWN.names);
      expect(await codeOf(permit(["more.test"]))).to.equal("overlap-would-end");
      expect(await codeOf(expectOverlapMayEnd(world.ledger, {}))).to.equal("overlap-would-end");
      expect(await expectOverlapMayEnd(world.ledger, { endOverlap: true })).to.have.length(1);
      expect(await namesUnderOldRoot()).to.deep.equal(OWN.names);
      await permit(["more.test"], true);
      expect([await namesUnderOldRoot(), await deadline()]).to.deep.equal([undefined, undefined]);
      await permit(["further.test"]);
      // The P-256 root's overlap may still be running.
      expect(await codeOf(expectOverlapMayEnd(world.ledger, {}))).to.equal("overlap-would-end");
      await world.mesh.on.networkHelpers.time.increaseTo((await readRoots(world.ledger)).overlapUntil);
      expect(await expectOverlapMayEnd(world.ledger, {})).to.deep.equal([]);
    });

    it("does not end the overlap by a renewal that certifies new group keys without the old key", async () => {
      const founder = await world.folder();
      const { ledger, operator, sender } = founder;
      await certify(founder, OWN);
      await complete(founder, await proposeReplacement(founder, await newKey(founder), false, 20 * 86_400));
      await install(world.mesh, { ...officeOf(world.mesh), generation: 2n, epoch: 2n });
      const root = await openRoot(operator.folder.path, operator.sealer);
      const renewal = renewRoot({ ...founder, operator: { ...operator, root } }, 30 * YEAR);
      expect(await codeOf(renewal)).to.equal("overlap-would-end");
      const renewed = await openRoot(operator.folder.path, operator.sealer);
      const withOldKey = { ...renewed, openOther: async () => operator.root };
      await renewRoot({ ledger, sender, now: founder.now, operator: { ...operator, root: withOldKey } }, 30 * YEAR);
      expect(await namesUnderOldRoot()).to.deep.equal(OWN.names);
    });

    it("asks an external old key to certify new group keys in a replacement, and in its repetition", async () => {
      const founder = await world.folder();
      await certify(founder, OWN);
      const proposed = await proposeReplacement(founder, await newKey(founder), false, 20 * 86_400);
      await accept(founder, proposed);
      for (const generation of [2n, 3n]) {
        await install(world.mesh, { ...officeOf(world.mesh), generation, epoch: generation });
        await signForOverlap(founder, proposed);
        await finish(founder, proposed);
        expect(await namesUnderOldRoot()).to.deep.equal(OWN.names);
      }
    });
  });

  /**
   * Replaces the stolen root with the signature of a committee in which every share is the whole group key.
   * @param routesOf the routes by which members serve the signed committee list
   * @param secret the key that signs the list
   */
  async function replaceThrough(routesOf: (list: Uint8Array) => Promise<Route[]>, secret = GROUP_SECRET) {
    const founder = await robbed();
    const { ledger } = founder;
    const { proposal } = await proposeReplacement(founder, await newKey(founder), false, 0);
    const { committee } = officeOf(world.mesh);
    const members = committee.map((account, position) => ({
      seat: position + 1,
      account: fromHex0x(account),
      // The ledger has a newer endpoint and TLS key.
      endpoint: "",
      tlsPin: new Uint8Array(32),
      scope: "",
      blsKey: blstBls.publicKey(GROUP_SECRET),
      ed25519Key: new Uint8Array(32),
    }));
    const payload = committeeListPayload({ generation: 1, epoch: 1, tick: 1, issued: 1, members });
    const signature = blstBls.sign(secret, committeeListToSign(ledger.separator("anchor"), payload));
    const partial = blstBls.sign(GROUP_SECRET, ROOT_REPLACEMENT.digest(proposal));
    const routes = await routesOf(encodeCommitteeList(payload, signature));
    const contacts = await Promise.all(
      members.map(async ({ seat }) => {
        const body = encodePartialAnswer({ seat, partial, evidence: new Uint8Array(64) });
        const signing: Route = { method: "POST", path: PATH.statement, handle: () => ({ body }) };
        const { server, identity } = await serveRoutes({ routes: [...routes, signing] });
        return { endpoint: formatEndpoint(server), tlsPin: toHex0x(identity.pin) };
      }),
    );
    const registry = { validator: async (account: string) => contacts[committee.indexOf(account)] };
    const contracts = { ...ledger.contracts, registry } as never;
    await replaceRoot({ ...founder, ledger: { ...ledger, contracts } }, proposal, () => Promise.resolve());
    expect(toHex0x((await readRoots(ledger)).current.encoded)).to.equal(proposal.certificate);
  }

  const bundleRoute = (body: Uint8Array): Route => ({ method: "GET", path: CA_PATH.bundle, handle: () => ({ body }) });

  async function withOversizedBundle(list: Uint8Array): Promise<Route[]> {
    const listPath = join(await scratchFolder(), "list");
    await writeFile(listPath, list);
    return [committeeListRoute({ listPath }), bundleRoute(new Uint8Array(100_001))];
  }

  it("gets the committee's signature although no validator has a valid bundle", async () => {
    await replaceThrough(withOversizedBundle);
  });

  it("takes no committee list from a bundle if validators answer 404 at the list's route", async () => {
    const root = Uint8Array.of(1);
    const replaced = replaceThrough(async (committeeList) => [
      bundleRoute(encodeBundle({ root, crossCertificates: [root], committeeList })),
    ]);
    expect(await codeOf(replaced)).to.equal("no-committee");
  });

  it("refuses a committee list that the ledger's group key has not signed", async () => {
    expect(await codeOf(replaceThrough(withOversizedBundle, new Uint8Array(32).fill(1)))).to.equal("no-committee");
  });

  it("gives the new root and the P-256 issuer its own names, and none of the thief's", async () => {
    const founder = await robbed();
    const proposed = await proposeReplacement(founder, await newKey(founder), false, 0);
    await certify(await world.folder(), { ...THIEF, names: ["later.test"] });
    expect(await complete(founder, proposed)).to.deep.equal(OWN);
  });

  it("gives the new root none of the thief's names if its folder has lost the proposed ones", async () => {
    const founder = await robbed();
    const next = await newKey(founder);
    const proposed = await proposeReplacement(founder, next, false, 0);
    const { key } = decodeX509Certificate(next, "root");
    await rm(join(laterKeyFolder(founder.operator.folder.path, key), "proposed-names.der"));
    expect(JSON.stringify(await complete(founder, proposed))).not.to.match(/thief|added/);
  });

  it("does not sign the thief's names in a certification, a renewal or a planned replacement", async () => {
    const founder = await robbed();
    const { ledger, operator, sender } = founder;
    const attempts = {
      certification: () => certifyGroupKeys(ledger, operator.root, sender, { again: true }),
      renewal: () => renewRoot(founder),
      replacement: async () => proposeReplacement(founder, await newKey(founder), false, YEAR),
      issuer: async () => (await readOperatedMesh(ledger)).keys(operator.root),
    };
    for (const [name, attempt] of Object.entries(attempts))
      expect(await codeOf(attempt()), name).to.equal("certificate-foreign");
  });

  it("gives the new root the proposed names in a planned replacement from a folder without a record", async () => {
    await certify(await world.folder(), OWN);
    const founder = await world.folder();
    const proposed = await proposeReplacement(founder, await newKey(founder), false, YEAR / 2);
    await certify(await world.folder(), THIEF);
    expect(await codeOf(replaceRoot(founder, proposed.proposal, async () => undefined))).to.equal(
      "certificate-foreign",
    );
    await accept(founder, proposed);
    await signForOverlap(founder, proposed);
    expect(await finish(founder, proposed)).to.deep.equal(OWN);
  });

  it("does not sign names that the thief publishes at any moment of a certification", async () => {
    const [outcomes, idle] = [new Set<string>(), world.hooks.beforeRequest];
    for (let moment = 0, isOver = false; !isOver; moment += 8) {
      await world.reset();
      const [founder, thief] = [await world.folder(), await world.folder()];
      await certify(founder, OWN);
      let [requests, publish] = [0, idle];
      const send = async (call: never) => void (publish = () => thief.sender.send(call));
      await certify({ ...thief, sender: { send } } as never, THIEF);
      world.hooks.beforeRequest = async () => requests++ === moment && publish();
      const { ledger, operator, sender } = founder;
      const signed = certifyGroupKeys(ledger, operator.root, sender, { again: true }).then(({ certificate }) =>
        expect(namesOf(decodeX509Certificate(certificate, "cross")).names).to.deep.equal(OWN.names),
      );
      outcomes.add(await codeOf(signed.finally(() => (world.hooks.beforeRequest = idle))));
      isOver = requests <= moment;
    }
    expect([...outcomes]).to.have.members(["certificate-foreign", "done"]);
  });

  it("is told by doctor of a certificate that it did not sign, and of one that validators leave out", async () => {
    const [founder, thief] = [await world.folder(), await world.folder()];
    const { ledger, operator } = founder;
    const found = async (): Promise<string> =>
      [...(await checkAuthorship(ledger, operator.folder.path)), ...(await checkLeftOut(ledger))]
        .map(({ level, message }) => `${level} ${message}`)
        .join("\n");
    await certify(founder, OWN);
    expect(await found()).to.match(/^ok [^\n]*$/);
    await certify(thief, THIEF, { revocationList: new Uint8Array(20).fill(7) });
    expect(await found()).to.match(/^ok .*\nwarning .* differs from the ledger in the field revocationList/);
    expect((await leftOutStatus(ledger)).lines.join()).to.match(/^LEFT OUT .* revocationList.* --stolen/);
    await certify(thief, THIEF);
    expect(await found()).to.match(/^warning this folder did not sign .* generation 1: .*"added.test"[^\n]*$/);
    await renewRoot(thief);
    expect(await found()).to.contain("warning this folder did not sign the renewal of the root");
    await adoptCertificates(founder, () => Promise.resolve());
    expect(await found()).to.match(/^ok [^\n]*$/);
  });

  it("has to state or confirm the names if its folder has no record, even after it has signed them again", async () => {
    const founder = await robbed();
    const { ledger, operator, sender } = founder;
    await rm(operator.folder.file("cross-certificates.pem"));
    await certifyGroupKeys(ledger, operator.root, sender, { again: true });
    expect((await checkAuthorship(ledger, operator.folder.path))[0]?.message).to.contain("has no record");
    const next = await newKey(founder);
    const { code, message } = await errorOf(proposeReplacement(founder, next, false, 0));
    expect([code, message.includes("added.test")]).to.deep.equal(["names-unknown", true]);
    const { names, shared, crlUrl } = OWN;
    const proposed = await proposeReplacement(founder, next, false, 0, { names, shared, crlUrl });
    expect(await complete(founder, proposed)).to.deep.equal(OWN);
    expect((await checkAuthorship(ledger, operator.folder.path))[0]?.level).to.equal("ok");
  });

  it("sees the names that an older backup would drop, and keeps them once it has adopted them", async () => {
    const backup = await robbed();
    const next = await newKey(backup);
    expect((await proposeReplacement(backup, next, false, 0)).dropped?.names).to.deep.equal(THIEF.names);
    await errorOf(adoptCertificates(backup, () => Promise.reject(new Refusal("malformed", "not confirmed"))));
    expect((await proposeReplacement(backup, next, false, 0)).names?.names).to.deep.equal(OWN.names);
    await adoptCertificates(backup, () => Promise.resolve());
    const { names, dropped } = await proposeReplacement(backup, next, false, 0);
    expect([names?.names, dropped]).to.deep.equal([THIEF.names, undefined]);
  });

  it("refuses to sign with a damaged record", async () => {
    const founder = await robbed();
    await writeFile(founder.operator.folder.file("cross-certificates.pem"), "damaged");
    expect(await codeOf(renewRoot(founder))).to.equal("own-certificates-damaged");
  });

  it("is warned by doctor while its folder lacks the root key or a spare key", async () => {
    const work = await world.folder();
    const { folder, sealer } = work.operator;
    const found = async () =>
      (await checkRootKey(world.ledger, folder.path)).map((one) => `${one.level}: ${one.message}`).join();
    expect(await found()).to.match(/^warning: .*neither the root key/);
    await sealer.write(folder.file("root-key.sealed"), "root CA key", Uint8Array.of(1));
    expect(await found()).to.match(/^warning: .*no record of a spare/);
    const terms = { rootName: "Spare", parameters: LOCAL_PARAMETERS, now: work.now, cost: LIGHT_KDF };
    await createSpare(folder.path, TO_RECIPIENT.lock, terms);
    expect(await found(), "before the root has named it").to.match(/^warning: .*no record of a spare/);
    await nameSpare(work);
    expect(await found()).to.match(/^ok/);
    await rm(folder.file("spare-root"), { recursive: true });
    expect(await found(), "as in a folder of 0.7.0").to.match(/^warning: backups lack the spare key/);
  });

  it("cannot give certified keys another --crl-url without --again", async () => {
    const founder = await world.folder();
    await certify(founder, OWN);
    const repeat = (crlUrl?: string) =>
      codeOf(certifyGroupKeys(founder.ledger, founder.operator.root, founder.sender, { crlUrl }));
    expect([await repeat(), await repeat(OWN.crlUrl)]).to.deep.equal(["done", "done"]);
    expect(await repeat("http://own.test/other.crl")).to.equal("option-unused");
  });

  it("cannot give an option of a proposal beside --statement, nor names without --stolen", async () => {
    const replace = async (...words: string[]) =>
      (await swarmkeepInProcess(["mesh", "root", "replace", "--data", await scratchFolder(), ...words], {})).stderr;
    for (const option of [["--stolen"], ["--overlap", "1d"], ["--spare", "folder"], ["--domain", "example.test"]]) {
      expect(await replace("--statement", "file", ...option)).to.contain("has no effect beside --statement");
    }
    expect(await replace("--statement", "file", "--yes")).to.contain("no root CA");
    expect(await replace("--domain", "example.test")).to.contain("only to the replacement of a stolen key");
  });
});
