/** Keys in custody in the explorer, from the directory of a chain in this process. */
import { rm } from "node:fs/promises";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";
import { network } from "hardhat";

import { freePorts } from "../../src/base/net/free-ports.js";
import { startSideServer } from "../../src/base/net/side-server.js";
import type { TlsIdentity } from "../../src/base/net/tls-identity.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { KeyFolder } from "../../src/custody/client/key-folder.js";
import { ReputationStore } from "../../src/custody/client/reputation-store.js";
import { KeyTree } from "../../src/custody/core/key-tree.js";
import { changeOf, policyDigest, recordChange } from "../../src/custody/core/directory.js";
import { type KeyRecord, recordDigest } from "../../src/custody/core/record.js";
import { x25519PublicKey } from "../../src/custody/core/age-format.js";
import { type ExplorerOptions, type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { Page } from "../../src/explorer/lines.js";
import type { ContractLine } from "../../src/explorer/views/contracts/view.js";
import type { KeyLine, KeyTotals, KeyVersion, KnownStandings } from "../../src/explorer/views/keys/view.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { post, updateOf, withDirectory } from "../contracts/key-directory-fixture.js";
import { PARAMETERS, type Mesh, registrationOf, secretOf } from "../contracts/mesh.js";
import { inventedRecord } from "../custody/core/directory-fixture.js";
import { eventually } from "../e2e/waiting.js";
import { Proxy } from "../ledger/support/proxy.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { getFrom, untilIndexed } from "./api.js";
import { PHONE, accessProblems, openPage, overflow, skipWithoutBrowser, startBrowser, until } from "./browser.js";

describe("the explorer's keys in custody", () => {
  let mesh: Mesh;
  let directory: Awaited<ReturnType<typeof withDirectory>>["directory"];
  let served: Served;
  let proxy: Proxy;
  let explorer: RunningExplorer;
  let tree = KeyTree.empty;
  let version = 0;
  let account: string;

  const start = (keyDirectory?: string, more: Partial<ExplorerOptions> = {}) =>
    mesh.anchor.getAddress().then((anchor) =>
      startExplorer({
        rpc: proxy.url,
        anchor,
        chainId: 31337n,
        firstBlock: 1,
        port: 0,
        pollMs: 30,
        ...(keyDirectory === undefined ? {} : { keyDirectory }),
        ...more,
      }),
    );
  /** Lists a record as the next update of its customer. */
  const list = async (record: KeyRecord, previous?: KeyRecord): Promise<void> => {
    const { customer, keyId } = record.plan;
    const change = changeOf(customer, ++version, [recordChange(tree, record, [], previous)]);
    const { records, root, previousRoot } = change;
    const roots = { root: hexlify(root), previousRoot: hexlify(previousRoot) };
    await post(mesh, directory, updateOf({ customer: hexlify(customer), version: BigInt(version), records, ...roots }));
    tree = tree.with({ keyId, digest: recordDigest(record) });
  };
  const get = <T>(path: string): Promise<T> => getFrom<T>(explorer, path);

  const first = inventedRecord([2, 1, 1, 1], 3);
  let member: Uint8Array;
  let second: KeyRecord;
  let other: KeyRecord;

  before(async () => {
    ({ mesh, directory } = await withDirectory(await network.create()));
    const [signer] = mesh.members;
    account = signer!.address;
    const registration = await registrationOf(mesh, account, secretOf(100n), 1n);
    await mesh.registry.connect(signer).register(registration, { value: PARAMETERS.minimumStake });
    member = getBytes((await mesh.registry.validator(account)).tlsPin);
    served = await serve(mesh.on.provider);
    proxy = await new Proxy(served.url).start();
    explorer = await start(await directory.getAddress());

    const { plan } = first;
    const custodians = plan.custodians.map((one, i) => (i === 0 ? { ...one, pin: member } : one));
    second = { ...first, plan: { ...plan, custodians, version: 2, previous: recordDigest(first) } };
    other = { ...first, plan: { ...plan, kind: "x25519", keyId: new Uint8Array(16).fill(8) } };
    await list(first);
    await list(second, first);
    await list(other);
    await untilIndexed(explorer, mesh.on.ethers.provider);
  });
  after(async () => {
    await explorer.close();
    await proxy.stop();
    await served.close();
  });

  it("are listed with version, custodians and policy", async () => {
    const { items } = await get<Page<KeyLine>>("/keys");
    expect(items.map(({ keyId, kind, version: of }) => [keyId, kind, of])).to.deep.equal([
      [hexlify(other.plan.keyId), "x25519", 1],
      [hexlify(first.plan.keyId), "ed25519", 2],
    ]);
    const [decrypts, signs] = items as [KeyLine, KeyLine];
    expect(decrypts.publicKey).to.equal(hexlify(x25519PublicKey(other)));
    expect(signs).to.include({
      publicKey: hexlify(first.keys.ed25519),
      threshold: 3,
      policy: hexlify(policyDigest(first.plan.policy)),
      record: hexlify(recordDigest(second)),
    });
    expect(signs.custodians[0]).to.deep.equal({ pin: hexlify(member), shares: 2, validator: account.toLowerCase() });
    expect(await get<KeyTotals>("/key-totals")).to.deep.equal({ keys: 2, customers: 1 });
  });

  it("have a page with all versions, which a search finds", async () => {
    const { customer, keyId } = first.plan;
    const path = `/keys/${hexlify(customer)}/${hexlify(keyId)}`;
    expect((await get<KeyLine>(path)).version).to.equal(2);
    const { items } = await get<Page<KeyLine>>(path.replace("/keys/", "/key-versions/"));
    expect(items.map((line) => line.version)).to.deep.equal([2, 1]);
    for (const text of [hexlify(keyId), hexlify(first.keys.ed25519)]) {
      const found = await get<{ items: { path: string }[] }>(`/search?q=${text}`);
      expect(JSON.stringify(found)).to.include(path);
    }
  });

  it("show which custodians left and joined with each version", async () => {
    const { customer, keyId, custodians } = first.plan;
    const { items } = await get<Page<KeyVersion>>(`/key-versions/${hexlify(customer)}/${hexlify(keyId)}`);
    expect(items.map(({ change }) => change)).to.deep.equal([
      {
        left: [{ pin: hexlify(custodians[0]!.pin), shares: 2 }],
        joined: [{ pin: hexlify(member), shares: 2, validator: account.toLowerCase() }],
        isSharingNew: false,
        isPolicyNew: false,
      },
      undefined,
    ]);
  });

  describe("with a customer's folder", () => {
    const pathOf = ({ plan }: KeyRecord): string => `/key-standings/${hexlify(plan.customer)}/${hexlify(plan.keyId)}`;
    let folder: KeyFolder;
    let trust: ReputationStore;
    let own: RunningExplorer;
    /** The side port of the validator that is the first custodian. */
    let side: Awaited<ReturnType<typeof startSideServer>>;
    let sidePort: number;
    const startSide = async (): Promise<void> => {
      const health = () => ({ ok: true, account, state: "signs" });
      side = await startSideServer({ port: sidePort, metrics: createMetrics(false), health });
    };
    let key: string;
    let pins: Uint8Array[];

    const ask = async (record: KeyRecord, bearer = key): Promise<KnownStandings> => {
      const response = await fetch(`${own.url}/api${pathOf(record)}`, {
        headers: { authorization: `Bearer ${bearer}` },
      });
      return (await response.json()) as KnownStandings;
    };
    /** Returns the positions of the chosen custodians, after saving the client's observations. */
    const chosen = async (): Promise<number[]> => {
      await trust.save();
      const lines = (await ask(second)).custodians.filter(({ isChosen }) => isChosen);
      return lines.map((line) => pins.findIndex((pin) => hexlify(pin) === line.pin));
    };

    before(async () => {
      // The folder has no sealed file, and its record is older than the ledger's.
      folder = new KeyFolder(await scratchFolder(), {} as TlsIdentity);
      await folder.write("deploy", { record: first, pending: undefined, unfinished: undefined });
      pins = second.plan.custodians.map(({ pin }) => pin);
      [sidePort = 0] = await freePorts(1);
      await startSide();
      const metrics = [`http://127.0.0.1:${sidePort}/metrics`];
      own = await start(await directory.getAddress(), { customerFolder: folder.path, metrics });
      key = String(own.keysUrl?.split("/keys#key=")[1]);
      await untilIndexed(own, mesh.on.ethers.provider);
    });
    beforeEach(async () => {
      await rm(folder.trust, { force: true });
      trust = new ReputationStore(folder.trust, first.plan.customer);
      for (const [i, pin] of pins.entries()) trust.note(pin, { kind: "correct", milliseconds: 10 * (i + 1) });
      trust.noteBandwidth(pins[1]!, 2e6);
      await trust.save();
    });
    after(async () => {
      await own.close();
      await side.close();
      await removeScratchFolders();
    });

    it("shows the trust, latency and bandwidth that a client has measured of custodians", async () => {
      const { custodians, ...rest } = await ask(second);
      expect(rest).to.deep.equal({ name: "deploy", needed: 3, isDelegated: false });
      expect(custodians.map(({ latency }) => latency)).to.deep.equal([10, 20, 30, 40]);
      expect(custodians[1]).to.deep.equal({
        pin: hexlify(pins[1]!),
        endpoint: first.plan.custodians[1]?.endpoint,
        trust: 0.503,
        latency: 20,
        bandwidth: 2e6,
        isChosen: true,
        isAboveFloor: true,
      });
    });

    it("shows another minimal set once a custodian is slow, or has sent a wrong part", async () => {
      expect(await chosen()).to.deep.equal([0, 1]);
      trust.note(pins[1]!, { kind: "correct", milliseconds: 900 });
      expect(await chosen()).to.deep.equal([0, 2]);
      trust.note(member, { kind: "wrong" });
      expect(await chosen()).to.deep.equal([2, 3, 1]);
      expect((await ask(second)).custodians[3]).to.include({ pin: hexlify(member), isAboveFloor: false });
    });

    it("does not choose a custodian while it is down", async () => {
      await side.close();
      await eventually("others are chosen", async () => expect(await chosen()).to.deep.equal([1, 2, 3])).finally(
        startSide,
      );
      await eventually("it is chosen again", async () => expect(await chosen()).to.deep.equal([0, 1]));
    });

    it("moves a slow custodian out of the chosen set on a key's open page", async function () {
      skipWithoutBrowser(this);
      const browser = await startBrowser();
      try {
        const { page, complaints } = await openPage(await browser.newContext({ viewport: PHONE }), own.url);
        const url = own.url + pathOf(second).replace("key-standings", "keys");
        const shows = (pattern: RegExp) => until(page, `${pattern}.test(document.querySelector("main")?.innerText)`);
        await page.goto(url);
        await shows(/They are private/);
        await page.goto(`${own.url}/keys#key=${key}`);
        await page.goto(url);
        await shows(/deploy.*2 of 4 custodians.*✓ chosen.*10 ms.*✓ chosen.*20 ms.*2\.0 MB.s.*fallback.*30 ms/s);
        trust.note(pins[1]!, { kind: "correct", milliseconds: 900 });
        await trust.save();
        await mesh.on.provider.request({ method: "evm_mine" });
        await shows(/✓ chosen.*10 ms.*✓ chosen.*30 ms.*fallback.*40 ms.*fallback.*130 ms/s);
        await shows(/Versions.*repair or move\s+left: 0x\S+ \(not a validator\)\s+joined: 0x.*created/s);
        await side.close();
        await eventually("it is down", async () => expect(await chosen()).not.to.include(0));
        await mesh.on.provider.request({ method: "evm_mine" });
        await shows(/3 of 4 custodians.*chosen.*chosen.*chosen.*down/s).finally(startSide);
        expect([await overflow(page), await accessProblems(page), complaints]).to.deep.equal([0, [], []]);
      } finally {
        await browser.close();
      }
    }).timeout(600_000);

    it("gives only the reason if a client's folder, the access key or the custody key is missing", async () => {
      expect(await get(pathOf(second))).to.deep.equal({ unknown: "no-folder" });
      for (const wrong of ["", `${key}x`]) expect(await ask(second, wrong)).to.deep.equal({ unknown: "no-access-key" });
      expect(await ask(other)).to.deep.equal({ unknown: "not-in-folder" });
    });

    it("refuses a customer's folder beyond loopback, and a folder of another role", async () => {
      const registrar = await openDataFolder(await scratchFolder(), "registrar");
      await registrar.close();
      const refusal = async (...words: string[]) =>
        (await swarmkeepInProcess(["explorer", "--customer-data", ...words])).stderr;
      expect(await refusal(folder.path, "--listen", "0.0.0.0:8480")).to.contain("private-on-network");
      for (const path of [registrar.path, `${folder.path}/absent`]) {
        expect(await refusal(path)).to.contain(`there is no custody client in ${path}`);
      }
    });
  });

  it("are hidden, like their contract, if the explorer knows no directory", async () => {
    const without = await start();
    try {
      await untilIndexed(without, mesh.on.ethers.provider);
      const names = (await getFrom<{ items: ContractLine[] }>(without, "/contracts")).items.map(({ name }) => name);
      expect(names).to.include("shards").and.not.to.include("directory");
      const answer = await fetch(`${without.url}/api/keys`);
      expect(answer.status).to.equal(404);
    } finally {
      await without.close();
    }
    const names = (await get<{ items: ContractLine[] }>("/contracts")).items.map(({ name }) => name);
    expect(names).to.include("directory");
  });
});
