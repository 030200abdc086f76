/** The P-256 chain over years: issuers with a long lifetime, and the renewal and the overlap of their root. */
import { X509Certificate as NodeCertificate } from "node:crypto";
import { cp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import type { X509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { createIssuerChain, leafIssuer, rootCrlsAt } from "../../../src/issuer/core/chain.js";
import { encodeWithOverlap } from "../../../src/issuer/core/chain-overlap.js";
import { chainKind } from "../../../src/issuer/core/chain-kind.js";
import { isListed } from "../../../src/ca/core/roots/root-crl.js";
import { rootWarnings } from "../../../src/issuer/core/root-deadlines.js";
import { issuerToSend, rootsAt } from "../../../src/ca/core/roots/overlap.js";
import { RootDocument } from "../../../src/ca/node/roots/root-document.js";
import { deadlinesOfRoots, obstacleAt, obstacleOfRefusal } from "../../../src/local/obstacle.js";
import { type AddOptions, IssuerOperator } from "../../../src/operator/issuer/issuer-operator.js";
import { lifetimeRisk } from "../../../src/operator/issuer/issuer-report.js";
import { addLaterRoot, createRoot, openRoot, openRootOf } from "../../../src/operator/mesh/root-ca.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { madeChain, madeRoot, plainKey } from "../../issuer/core/made-chain.js";
import { codeOf, errorOf } from "../../errors.js";
import { run, withTool } from "../../tools.js";
import { DAY, MESH_ID, type OperatorWorld, operatorWorld } from "./operator-world.js";

const YEAR = 365 * DAY;

describe("the P-256 chain over years", () => {
  let world: OperatorWorld;
  let keeper: OperatorWorld["keeper"];
  beforeEach(async () => {
    world = await operatorWorld(await scratchFolder());
    ({ keeper } = world);
  });
  afterEach(removeScratchFolders);

  const operator = (lifetime?: number) =>
    new IssuerOperator({ keeper, mesh: world.mesh(), now: () => world.state.now, patience: 0, lifetime });
  const newest = (): X509Certificate => world.served().issuers.at(-1)?.certificate ?? expect.fail("no issuer");
  const daysOf = ({ notBefore, notAfter }: X509Certificate): number => (notAfter - notBefore + 1) / DAY;
  const warnings = (): string =>
    rootWarnings({ chain: world.served(), firstRootCrl: undefined }, world.state.generation, world.state.now).join();
  const offer = (encoded: Uint8Array) => codeOf((world.validators[0] ?? expect.fail()).chain.take(encoded));
  const byFirstRoot = (message: Uint8Array) => keeper.root.sign("", message);

  /** Returns the issuer's certificate that a server presents now. */
  function presented(): Uint8Array {
    const { generation, now } = world.state;
    const { certificate } = leafIssuer(world.served(), generation, now) ?? expect.fail("no issuer");
    return issuerToSend(certificate.encoded, world.served().overlap, now);
  }

  function isAcceptedUnder({ encoded }: X509Certificate): boolean {
    const [issuer, root] = [new NodeCertificate(presented()), new NodeCertificate(encoded)];
    return (
      issuer.checkIssued(root) && issuer.verify(root.publicKey) && Date.parse(issuer.validTo) > 1000 * world.state.now
    );
  }

  async function replaceFirstRoot(overlapUntil = world.state.now + YEAR): Promise<void> {
    const { sealer, root } = keeper;
    const next = await addLaterRoot(world.path, (empty) => createRoot(empty, sealer, "Next", world.state.now));
    Object.assign(world.trust, {
      rootCertificate: next,
      replacedRoots: [...(world.trust.replacedRoots ?? []), root.certificate],
      overlapUntil,
      wasRootStolen: overlapUntil === 0,
    });
    keeper = { ...keeper, root: await openRootOf(next, world.path, sealer) };
  }

  /** Replaces both roots, and returns the old P-256 root. */
  async function replaced(
    key: "kept" | "lost",
    options: AddOptions = {},
    overlapUntil?: number,
  ): Promise<X509Certificate> {
    const [{ chain }, path] = [await operator().add(), join(world.path, "p256")];
    await (key === "kept" ? rename(path, `${path}-old`) : rm(path, { recursive: true }));
    await replaceFirstRoot(overlapUntil);
    await operator().add({ replaceRoot: true, ...options });
    return chain.root;
  }

  it("gives the issuer a lifetime of years, which its successors keep, and states the risk", async () => {
    await operator().add();
    await operator(5 * YEAR).renew();
    expect(daysOf(newest())).to.equal(1_825);
    expect((await operator(5 * YEAR).renew()).isChanged).to.equal(false);
    world.state.now += 4 * YEAR;
    expect((await operator().add()).chain.lastNumber).to.equal(2);
    world.state.now += YEAR - 35 * DAY;
    expect([(await operator().renew()).chain.lastNumber, daysOf(newest())]).to.deep.equal([3, 1_825]);
    world.state.now += 40 * DAY;
    await operator(20 * YEAR).renew();
    expect(newest().notAfter).to.equal(world.served().root.notAfter);
    expect(lifetimeRisk(quorumOf(7), 5 * YEAR).join(" ")).to.match(/1825 days.* Any 3 of the 7 .* forge/);
    expect(lifetimeRisk(quorumOf(7))).to.deep.equal([]);
  });

  it("lists every certificate of a revoked issuer of years until it has expired", async () => {
    await operator(5 * YEAR).add();
    const first = newest();
    world.state.names = ["more.test"];
    await operator().constrain();
    const revised = newest();
    await operator().revoke(1, "compromised");
    for (let year = 1; year <= 5; year++) {
      world.state.now += YEAR;
      const { rootCrl } = (await operator().renewCrl()).chain;
      expect(
        [first, revised].map((one) => isListed(rootCrl, one)),
        `year ${year}`,
      ).to.deep.equal([true, true]);
    }
  });

  it("renews the root by the advised command, and keeps its issuers valid under the old certificate", async () => {
    const { root } = (await operator().add()).chain;
    world.state.now = root.notAfter - 305 * DAY;
    const before = (await operator().renew()).chain;
    expect(warnings()).to.include("mesh issuer renew-root");
    expect(await codeOf(operator().renewRoot(DAY))).to.equal("root-not-extended");
    const { chain } = await operator().renewRoot();
    expect([chain.issuers, chain.rootCrl.entries, warnings()]).to.deep.equal([before.issuers, [], ""]);
    expect([root, chain.root].map(isAcceptedUnder)).to.deep.equal([true, true]);
    const undone = await createIssuerChain({ ...before, sequence: 99 }, byFirstRoot);
    expect(await offer(undone.encoded), "by a thief of the first root's key").to.equal("root-old");
  });

  it("keeps a renewal of the root in a folder from an earlier backup", async () => {
    const backup = await scratchFolder();
    await operator().add();
    await cp(world.path, backup, { recursive: true });
    const { root } = (await operator().renewRoot(30 * YEAR)).chain;
    await cp(backup, world.path, { recursive: true });
    await replaceFirstRoot(0);
    expect((await operator().renewCrl()).chain.root).to.deep.equal(root);
  });

  it("makes an expired P-256 root an obstacle of a local mesh, until it is renewed", async () => {
    const { root } = (await operator().add()).chain;
    const now = (world.state.now = root.notAfter + DAY);
    await replaceFirstRoot();
    const obstacle = async () => obstacleAt(now, now, await deadlinesOfRoots(keeper));
    expect(await obstacle()).to.match(/^the P-256 root expired .* mesh issuer renew-root/);
    const { chain } = await operator().renewRoot();
    expect([await obstacle(), isAcceptedUnder(chain.root)]).to.deep.equal([undefined, true]);
  });

  it("serves a replaced root's clients for the whole overlap, through new issuers, names and group keys", async () => {
    const { state } = world;
    const [old, until] = [await replaced("kept"), state.now + YEAR];
    const { root } = world.served();
    expect(root.subject).not.to.deep.equal(old.subject);
    expect(root.notAfter).to.be.above(old.notAfter);
    for (let week = 0; state.now < until; week++, state.now += 7 * DAY) {
      if (week === 10) state.names = ["more.test"];
      if (week === 20) state.generation = 2;
      await (week === 10 ? operator().constrain() : operator().renew());
      expect(isAcceptedUnder(old), `week ${week}`).to.equal(true);
      expect(rootsAt(world.served(), state.now)).to.deep.equal([root.encoded, old.encoded]);
      expect(/overlap/.test(warnings()), `week ${week}`).to.equal(state.now >= until - 30 * DAY);
    }
    expect([isAcceptedUnder(root), rootsAt(world.served(), state.now), warnings()]).to.deep.equal([
      true,
      [root.encoded],
      "",
    ]);
    state.now += 60 * DAY;
    expect((await operator().renew()).chain.overlap).to.equal(undefined);
  });

  it("keeps the overlap of a lost key while its last issuer lasts, and ends it early only when asked", async () => {
    const old = await replaced("lost");
    expect(world.served().overlap?.until).to.equal(newest().notAfter - 7 * DAY);
    world.state.now += 55 * DAY;
    expect((await operator().renew()).chain.issuers).to.have.length(2);
    world.state.now += 20 * DAY;
    world.state.names = ["more.test"];
    expect(await codeOf(operator().constrain())).to.equal("overlap-would-end");
    expect(await codeOf(operator().revoke(1, "compromised"))).to.equal("overlap-would-end");
    expect(isAcceptedUnder(old)).to.equal(true);
    await operator().endOverlap();
    const { chain } = await operator().revoke(1, "compromised");
    expect([old, chain.root].map(isAcceptedUnder)).to.deep.equal([false, true]);
  });

  it("looks for the replaced root in any folder but that of the ledger node", async () => {
    await replaced("kept");
    await rename(join(world.path, "p256-old"), join(world.path, "chain"));
    expect(await codeOf(operator().revoke(1, "compromised"))).to.equal("overlap-would-end");
    await rename(join(world.path, "chain"), join(world.path, "any"));
    expect((await operator().revoke(1, "compromised")).chain.overlap).not.to.equal(undefined);
  });

  it("makes a re-key during the overlap of a lost key an obstacle of a local mesh", async () => {
    await replaced("lost");
    world.state.generation = 2;
    expect(await operator().add().catch(obstacleOfRefusal)).to.include("mesh issuer end-overlap");
    await operator().endOverlap();
    expect(isAcceptedUnder((await operator().add()).chain.root)).to.equal(true);
  });

  for (const which of ["first", "P-256"]) {
    it(`keeps neither the old root nor its issuers if the ${which} root's key was stolen`, async () => {
      await (which === "first" ? replaced("kept", {}, 0) : replaced("kept", { stolen: true }));
      const { overlap, issuers } = world.served();
      expect([overlap, issuers.map(({ number }) => number)]).to.deep.equal([undefined, [2]]);
      expect(await codeOf(operator().add({ replaceRoot: true, stolen: true }))).to.equal("p256-root-fixed");
    });
  }

  it("does not certify an issuer of a foreign chain whose key the committee has not generated", async () => {
    const { chain } = await madeChain({
      meshId: MESH_ID,
      now: world.state.now,
      keys: [plainKey(66).key.bytes],
      sign: byFirstRoot,
    });
    for (const one of world.validators) await one.chain.take(chain.encoded);
    await replaceFirstRoot();
    expect(await codeOf(operator().add({ replaceRoot: true }))).to.equal("p256-root-differs");
  });

  /** Has a thief of the first root's key add the issuer, with a P-256 root and a name of its own. */
  async function addedByThief(): Promise<void> {
    world.state.names = ["thief.test"];
    await world.operator({ ...keeper, folder: { path: await scratchFolder() } }).add();
    world.state.names = [];
  }

  it("passes no name of a thief's chain on to the new P-256 root", async () => {
    await addedByThief();
    await replaceFirstRoot();
    await operator().add({ replaceRoot: true });
    expect(Buffer.from(newest().encoded).includes("thief.test")).to.equal(false);
  });

  it("gives a thief's P-256 root no overlap from a later, planned replacement", async () => {
    await addedByThief();
    await replaceFirstRoot(0);
    await replaceFirstRoot();
    expect((await operator().add({ replaceRoot: true })).chain.overlap?.until).to.equal(undefined);
  });

  it("refuses a new certificate for the stolen key as its replacement", async () => {
    const [{ chain }, path] = [await operator().add(), join(world.path, "p256")];
    const { key, sign } = await openRoot(path, keeper.sealer);
    const again = await createRootCertificate({ ...chain.root, key, commonName: "Next", sign: (tbs) => sign("", tbs) });
    await writeFile(join(path, "root.pem"), pem("CERTIFICATE", again));
    await replaceFirstRoot();
    expect(await codeOf(operator().add({ replaceRoot: true, stolen: true }))).to.equal("same-root");
  });

  it("asks a new external root once for each signature of an overlap", async () => {
    const { certificate, secret } = await madeRoot(9, world.state.now);
    const options = { replaceRoot: true, external: pem("CERTIFICATE", certificate.encoded) };
    for (const round of [1, 2, 3]) {
      const { details } = await errorOf(round === 1 ? replaced("kept", options) : operator().add(options));
      const message = await readFile(String(details["message"]));
      await writeFile(String(details["signature"]), p256.sign(message, secret, { format: "der" }));
    }
    expect((await operator().add(options)).chain.overlap?.certificates).to.have.length(1);
  });

  it("lets neither root key alone change or drop an overlap", async () => {
    await replaced("kept");
    const second = await openRoot(join(world.path, "p256"), keeper.sealer);
    const { encoded } = await createIssuerChain({ ...world.served(), sequence: 99 }, byFirstRoot);
    const overlap = { ...(world.served().overlap ?? expect.fail()), until: 1 };
    expect(await offer(encoded)).to.equal("root-old");
    for (const sign of [byFirstRoot, (message: Uint8Array) => second.sign("", message)])
      expect(await offer(await encodeWithOverlap(encoded, overlap, { first: sign, p256: sign }))).to.equal(
        "bad-signature",
      );
  });

  it("serves the chain without its overlap unless asked for it, which cannot displace the whole one", async () => {
    await replaced("kept");
    const [chain, kind] = [world.served(), chainKind(world.trust, nativeSignatures)];
    const route = world.validators[0]?.chain.routes[0];
    const answerTo = async (query: string) =>
      (await route?.handle({ query: new URLSearchParams(query) } as never))?.body as Uint8Array;
    const inner = await answerTo("roots=1");
    expect([kind.verify(inner).overlap, await answerTo("")]).to.deep.equal([undefined, inner]);
    const late = await RootDocument.open(kind, join(await scratchFolder(), "chain"));
    for (const one of [inner, await answerTo("roots=1&overlap=1"), inner]) await late.take(one);
    expect(late.current()?.overlap).to.deep.equal(chain.overlap);
  });

  withTool("openssl", "OpenSSL", () => {
    it("accepts the issuer under either root of an overlap, until both CRLs revoke it", async () => {
      const old = await replaced("kept");
      const pairs = [
        [old, presented()],
        [world.served().root, newest().encoded],
      ] as const;
      const verdicts = () =>
        Promise.all(
          pairs.map(async ([root, issuer]) => {
            const path = join(await scratchFolder(), "trust.pem");
            const crls = rootCrlsAt(world.served(), world.state.now).map(({ encoded }) => pem("X509 CRL", encoded));
            await writeFile(path, [pem("CERTIFICATE", root.encoded), ...crls].join(""));
            const { stderr } = await run(
              "openssl",
              ["verify", "-x509_strict", "-crl_check_all", "-CAfile", path],
              pem("CERTIFICATE", issuer),
            );
            return /lookup: (.*)/.exec(stderr)?.[1] ?? stderr;
          }),
        );
      expect(await verdicts()).to.deep.equal(["", ""]);
      await operator().revoke(1, "compromised");
      expect(await verdicts()).to.deep.equal(["certificate revoked", "certificate revoked"]);
    });
  });
});
