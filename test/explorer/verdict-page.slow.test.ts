/** The verdicts of the page Certificates in a browser, on a chain in this process whose node can fail. */
import { fileURLToPath } from "node:url";

import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";
import { getBytes, id } from "ethers";
import { network } from "hardhat";
import type { Browser, Page, Route } from "playwright-core";

import { nobleBls } from "../../src/base/crypto/bls.js";
import { pem } from "../../src/base/encoding/pem.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { domainSeparator } from "../../src/base/statements/eip712.js";
import { certificatePayload, certificateToSign, encodeCertificate } from "../../src/ca/core/certificate.js";
import { DrlTree } from "../../src/ca/core/drl-tree.js";
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { Standing } from "../../src/explorer/views/certificates/view.js";
import { FAR, GROUP_SECRET, type Mesh, SCOPES, addressBytes, openMesh, secretOf, word } from "../contracts/mesh.js";
import { begin, deploySuccessor, nameSuccessor } from "../contracts/move-fixture.js";
import { awaitTick } from "../contracts/ticks.js";
import { Proxy } from "../ledger/support/proxy.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { getFrom, untilIndexed } from "./api.js";
import { DESK, accessProblems, openPage, picture, settled, skipWithoutBrowser, startBrowser } from "./browser.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
const POLICY = { scopes: ["grp:city/lamps"], maximumLifetime: 3600, quota: 4, joinMethods: 3, graceSeconds: 60 };
const BATCH = { fleetId: 1n, batch: 0n, manifestRoot: word(1), base: 0n, count: 200n };

describe("the explorer's verdicts", () => {
  let mesh: Mesh;
  let served: Served;
  let proxy: Proxy;
  let explorer: RunningExplorer;
  let browser: Browser;
  let externalAad: Uint8Array;
  let page: Page;
  let complaints: readonly string[];
  /** Seconds by which the explorer's clock is ahead of the newest block. */
  let ahead = 0;
  const now = (): number => (explorer?.status().blockTime ?? 0) + ahead;
  let snapshot: { restore(): Promise<void> };

  before(async function () {
    skipWithoutBrowser(this);
    mesh = await openMesh(await network.create());
    await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(1), 0, 200);
    await awaitTick(mesh.on, mesh.anchor, 1n);
    const { number } = (await mesh.on.ethers.provider.getBlock("latest"))!;
    const issued = Math.floor(Date.now() / 1000);
    const head = {
      number: 1,
      root: new DrlTree(1).root(),
      words: 1,
      issued,
      expires: issued + 3_000,
      blockNumber: number,
    };
    await mesh.revocations.postHead(head, await mesh.swarmSign(mesh.revocations, "DrlHead", head));
    snapshot = await mesh.on.networkHelpers.takeSnapshot();
    served = await serve(mesh.on.provider);
    proxy = await new Proxy(served.url).start();
    const anchor = await mesh.anchor.getAddress();
    externalAad = domainSeparator({
      chainId: 31337n,
      meshId: getBytes(mesh.meshId),
      verifyingContract: addressBytes(anchor),
    });
    explorer = await startExplorer({ rpc: proxy.url, anchor, chainId: 31337n, port: 0, pollMs: 50, pages: PAGES, now });
    browser = await startBrowser();
  });

  beforeEach(async () => {
    await untilIndexed(explorer, mesh.on.ethers.provider);
    ({ page, complaints } = await openPage(await browser.newContext({ viewport: DESK }), explorer.url));
  });

  afterEach(async () => {
    await page?.context().close();
    if (proxy === undefined) return;
    ahead = 0;
    proxy.refuse = () => undefined;
    proxy.lie = (_call, result) => result;
    const { number } = (await mesh.on.ethers.provider.getBlock("latest"))!;
    await snapshot.restore();
    // The explorer notices the other history once it is longer than the one that it knows.
    while ((await mesh.on.ethers.provider.getBlockNumber()) <= number) await mesh.on.networkHelpers.mine();
    expect(complaints).to.deep.equal([]);
  });

  after(async () => {
    await browser?.close();
    await explorer?.close();
    await proxy?.stop();
    await served?.close();
  });

  const fieldsOf = (index: number, age = 0) => ({
    notBefore: Math.floor(Date.now() / 1000) - age,
    expires: Math.floor(Date.now() / 1000) - age + 3_600,
    serial: new Uint8Array(16).fill(7),
    key: { type: KEY_TYPE.ed25519, bytes: ed25519.getPublicKey(new Uint8Array(32).fill(5)) },
    scope: "grp:city",
    generation: 1,
    index,
    deviceClass: 0,
  });

  function certificate(index: number, { age = 0, secret = GROUP_SECRET } = {}): Buffer {
    const payload = certificatePayload(fieldsOf(index, age));
    const signature = nobleBls.sign(secret, certificateToSign(COSE_ALG.bls, externalAad, payload));
    return Buffer.from(encodeCertificate(COSE_ALG.bls, payload, signature));
  }

  async function open(path = "/certificates"): Promise<void> {
    await page.goto(`${explorer.url}${path}`);
    await settled(page);
  }

  async function verify(bytes: Buffer): Promise<void> {
    await page.fill("#object", bytes.toString("hex"));
    await page.getByRole("button", { name: "Verify", exact: true }).click();
  }

  const shows = (verdict: string, hasText: string | RegExp = ""): Promise<void> =>
    page.locator(`[data-verdict="${verdict}"]`, { hasText }).waitFor();
  const hold = (index: number): Promise<unknown> =>
    mesh.revocations.connect(mesh.registrar).hold(BATCH, [0], [1n << BigInt(index)]);
  const standing = (): Promise<Standing | string> => getFrom<Standing>(explorer, "/standing?device=3").catch(String);

  it("the page verifies a file with the verifier's code: valid, expired, or not signed by this mesh", async () => {
    const keys = { bls: GROUP_SECRET, ed25519: GROUP_SECRET };
    const authority = meshAuthority({ meshId: getBytes(mesh.meshId), keys, crlUrl: undefined });
    const standard = signedBySwarm(deviceCertificateToSign(fieldsOf(3), [], authority), new Uint8Array(64));
    await open();
    for (const [buffer, verdict] of [
      [certificate(3), "accepted"],
      [certificate(3, { secret: secretOf(8n) }), "bad-signature"],
      [certificate(3, { age: 7_200 }), "expired"],
      [Buffer.from(pem("CERTIFICATE", standard)), "bad-signature"],
      [Buffer.alloc(200_000, 0x9f), "unknown-object"],
    ] as const) {
      await page.locator("input[type=file]").setInputFiles({ name: "file", mimeType: "text/plain", buffer });
      await shows(verdict);
    }
  });

  it("a green verdict turns red by itself when the device is held, before a head lists it", async () => {
    await open();
    await verify(certificate(3));
    await shows("accepted");
    expect(await accessProblems(page), "with the pointer on the button").to.deep.equal([]);
    await picture(page, "verdict-valid");
    await hold(3);
    await shows("revoked", "Device 3 is revoked or held.");
    await picture(page, "verdict-refused");
  });

  it("a verdict is unknown while the request for the proof fails, and then follows by itself", async () => {
    await open();
    await page.route("**/api/revocation/proofs/*", (route) => route.abort());
    await verify(certificate(3));
    await shows("unknown", "The proof is missing: the request to the explorer got no answer");
    expect(await accessProblems(page)).to.deep.equal([]);
    await picture(page, "verdict-unknown");
    await page.unrouteAll();
    await shows("accepted");
  });

  it("a green verdict becomes unknown when the node fails", async () => {
    await open();
    await verify(certificate(3));
    await shows("accepted");
    proxy.refuse = () => "out of order";
    await shows("unknown", "The ledger's present state is unknown");
  });

  it("a verdict disappears when the text changes, and a slow one never appears under another text", async () => {
    await open();
    await verify(certificate(3));
    await shows("accepted");
    await page.locator("#object").press("0");
    expect(await page.locator("[data-verdict]").count()).to.equal(0);

    const slow = Promise.withResolvers<Route>();
    await page.route("**/api/revocation/proofs/4", (route) => slow.resolve(route));
    const started = page.waitForEvent("worker");
    await verify(certificate(4));
    const [worker, route] = await Promise.all([started, slow.promise]);
    const ended = worker.waitForEvent("close");
    await page.fill("#object", "hello!");
    await route.continue().catch(() => undefined);
    await ended;
    expect(await page.locator("[data-verdict], main .loading").count()).to.equal(0);
  });

  it("the verdict on a device's proof follows the ledger, and disappears with another index", async () => {
    await open("/revocation");
    await page.fill("#index", "3");
    await page.getByRole("button", { name: "Create the proof" }).click();
    await page.getByRole("button", { name: "Verify it here" }).click();
    await page.getByText("Valid: device 3 is not revoked.").waitFor();
    await hold(3);
    await page.getByText("Device 3 is revoked or held.").waitFor();
    await page.fill("#index", "4");
    expect(await page.locator("main").innerText()).not.to.contain("evice 3 is");
  });

  it("a device's page shows no green badge while its update or the node fails", async () => {
    await page.clock.install();
    await open("/devices/3");
    const colour = (): Promise<string> =>
      page.evaluate("getComputedStyle(document.querySelector('.answer .badge.good')).backgroundColor");
    const green = await colour();
    const slow = Promise.withResolvers<Route>();
    await page.route("**/api/devices/3", (route) => slow.resolve(route));
    await hold(3);
    const route = await slow.promise;
    await page.clock.fastForward(10_000);
    await page.getByText("The update has had no answer").waitFor();
    expect(await colour()).not.to.equal(green);
    await route.fulfill({ status: 200, body: "{" });
    await page.getByText("The update has failed").waitFor();
    expect(await colour()).not.to.equal(green);
    proxy.refuse = () => "out of order";
    await page.waitForSelector('[data-phase="rpc-gone"]');
    expect(await colour()).not.to.equal(green);
  });

  it("the ledger's standing is refused while the index lags, a call fails or the node has no new blocks", async () => {
    expect(await standing()).to.include({ keys: "in-force", epoch: 1, isRefused: false });
    ahead = 121;
    expect(await standing()).to.match(/503.*has had no block/);
    ahead = 0;
    proxy.refuse = ({ method }) => (method === "eth_call" ? "no calls" : undefined);
    expect(await standing()).to.match(/503.*fails to read/);
    // The node announces a block whose events it never returns.
    const never = Promise.withResolvers<unknown>();
    proxy.refuse = () => undefined;
    proxy.lie = ({ method }, result) => (method === "eth_getLogs" ? never.promise.then(() => result) : result);
    try {
      await hold(3);
      expect(await standing()).to.match(/503.*does not have the node's newest block/);
    } finally {
      never.resolve(undefined);
    }
    await untilIndexed(explorer, mesh.on.ethers.provider);
    expect(await standing()).to.include({ isRefused: true });
  });

  it("a certificate is refused once the group keys are disabled", async () => {
    await open();
    await verify(certificate(3));
    await shows("accepted");
    const anchor = await mesh.anchor.getAddress();
    await mesh.on.networkHelpers.setBalance(anchor, 10n ** 20n);
    await mesh.groupKeys.connect(await mesh.on.ethers.getImpersonatedSigner(anchor)).disableKeys();
    await shows("keys-disabled");
  });

  /** Lets every call of a function return `value`. */
  function answer(signature: string, value: 0 | 1): void {
    const selector = id(signature).slice(0, 10);
    proxy.lie = ({ method, params }, result) =>
      method === "eth_call" && JSON.stringify(params).includes(`"${selector}`) ? word(value) : result;
  }

  it("the ledger's standing refuses a device that only the contract lists, or only the index", async () => {
    answer("isRevoked(uint64)", 1);
    expect(await standing()).to.include({ isRefused: true });
    answer("isRevoked(uint64)", 0);
    await hold(3);
    await untilIndexed(explorer, mesh.on.ethers.provider);
    expect(await standing()).to.include({ isRefused: true });
  });

  it("the ledger's standing holds while a move is pending, and is refused once the mesh has moved on", async () => {
    const next = await deploySuccessor(mesh);
    await begin(next);
    await nameSuccessor(mesh, next);
    await untilIndexed(explorer, mesh.on.ethers.provider);
    expect(await standing()).to.include({ isRefused: false });
    answer("hasMovedOn()", 1);
    expect(await standing()).to.match(/503.*has the successor/);
  });

  it("the ledger's standing is refused once the mesh has a successor on another chain", async () => {
    const named = { chainId: 5n, anchor: mesh.registrar.address, meshId: mesh.meshId, expiry: FAR };
    const values = { ...named, anchor: getBytes(named.anchor), meshId: getBytes(named.meshId) };
    await mesh.anchor.nameSuccessor(named, await mesh.swarmSign(mesh.anchor, "Successor", values));
    await untilIndexed(explorer, mesh.on.ethers.provider);
    expect(await standing()).to.match(/503.*has the successor .* on chain 5/);
  });
});
