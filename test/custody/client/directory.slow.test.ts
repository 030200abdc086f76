/** Keys of customers listed on a chain in this process, by custodians on loopback and a swarm that checks every update. */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, getBytes, hexlify } from "ethers";
import { network } from "hardhat";

import type { Target } from "../../../src/custody/core/mandate.js";
import { changeOf, recordChange } from "../../../src/custody/core/directory.js";
import { KeyTree } from "../../../src/custody/core/key-tree.js";
import { STEP } from "../../../src/custody/core/message.js";
import { encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeRunRequest } from "../../../src/custody/core/requests.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { anchorLogs } from "../../../src/custody/client/anchoring.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { DirectoryClient } from "../../../src/custody/client/directory-client.js";
import { DirectoryReader } from "../../../src/custody/client/directory-reader.js";
import {
  type KeyAccess,
  approveRotation,
  createKey,
  rotateKey,
  completePending,
  usableRecord,
} from "../../../src/custody/client/custody-keys.js";
import { keepUp } from "../../../src/custody/client/keeping-up.js";
import { type Successor, storeSuccessor } from "../../../src/custody/client/following.js";
import type { DirectoryMesh } from "../../../src/custody/client/key-folder.js";
import { CUSTODY_PATH } from "../../../src/custody/core/paths.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { domainSeparator } from "../../../src/base/statements/eip712.js";
import { ofAnchors, ofRecords } from "../../../src/custody/node/directory-signing.js";
import { deployDirectory, post, rootOf, withDirectory } from "../../contracts/key-directory-fixture.js";
import { GROUP_SECRET } from "../../contracts/mesh.js";
import { Proxy } from "../../ledger/support/proxy.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { asRecovery, recoveryFile } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, revokedPins, startCustodians } from "./custodian-servers.js";
import { copiesAt } from "../../../src/custody/client/access.js";
import type { DirectoryCopies } from "../../../src/custody/client/directory-copies.js";
import { omitBefore, refuseBefore } from "../../ledger/support/pruning.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("the ledger's directory of custody keys", () => {
  withoutDiskSynchronisation();
  let path: string;
  let deployed: Awaited<ReturnType<typeof withDirectory>>;
  let served: Served;
  let proxy: Proxy;
  let mesh: DirectoryMesh;
  let mine: () => Promise<unknown>;
  /** Makes all blocks so far old, and returns the number of a later one. */
  let mineOld: () => Promise<number>;
  let takeSnapshot: () => Promise<{ restore(): Promise<void> }>;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let access: KeyAccess & { readonly directory: DirectoryClient };
  let servers: CustodianServer[];
  let privateKey: string;
  const clock = new FakeClock(Date.now());

  /** Signs what members sign, with the complete group key. */
  const signBySwarm = async (body: Uint8Array, _: Uint8Array, path: string): Promise<Uint8Array> => {
    const { meshId, chainId } = mesh;
    const separatorOf = (verifyingContract: Uint8Array): Uint8Array =>
      domainSeparator({ chainId, meshId, verifyingContract });
    const digestOf = path === CUSTODY_PATH.anchor ? ofAnchors : ofRecords;
    return blstBls.sign(GROUP_SECRET, digestOf(body, separatorOf, nativeSignatures));
  };

  before(async () => {
    path = await scratchFolder();
    deployed = await withDirectory(await network.create());
    const { ethers, networkHelpers, provider } = deployed.mesh.on;
    mine = () => networkHelpers.mine(3);
    mineOld = async () => {
      await networkHelpers.mine(100);
      return ethers.provider.getBlockNumber();
    };
    takeSnapshot = () => networkHelpers.takeSnapshot();
    served = await serve(provider);
    proxy = await new Proxy(served.url).start();
    mesh = {
      ...TEST_MESH,
      meshId: getBytes(deployed.mesh.meshId),
      anchor: await deployed.mesh.anchor.getAddress(),
      deployedBlock: 1,
      rpc: [proxy.url],
      keyDirectory: await deployed.directory.getAddress(),
    };
    const payer = Wallet.createRandom();
    const [funds] = await ethers.getSigners();
    await funds?.sendTransaction({ to: payer.address, value: 10n ** 18n });
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 4, [client.pin], clock);
    const { folder } = client;
    const { identity, directories } = folder;
    privateKey = payer.privateKey;
    const directory = new DirectoryClient({
      mesh,
      identity,
      privateKey,
      folder: directories,
      patience: 0,
      signBySwarm,
    });
    access = { ...client, directory };
    folder.expectListed = (record) => directory.reader.expectListed(record);
  });
  after(async () => {
    access.directory.close();
    client.close();
    for (const one of servers) await one.stop();
    await proxy.stop();
    await served.close();
    await removeScratchFolders();
  });

  const sharesAt = async (server: CustodianServer): Promise<number> =>
    (await readdir(join(server.folder, "custody", "keys"))).length;
  const create = (name: string, of = servers.slice(0, 3)) =>
    createKey(access, name, newKey(of, 2, client.folder.identity.pin));

  it("has every new version of a key, and older shares are erased once that is final", async () => {
    const first = await create("deploy");
    expect(await access.directory.reader.listingOf(first)).to.equal("current");
    await mine();
    const second = await rotateKey(access, "deploy", { without: [] });
    expect(await access.directory.reader.listingOf(second)).to.equal("current");
    expect(await access.directory.reader.listingOf(first)).to.equal("other");
    const held = async (): Promise<number> =>
      (await client.custodians.status({ ...first.plan.custodians[0]! }, first.plan.keyId)).records.length;
    expect(await held(), "before the update is final").to.equal(2);
    await mine();
    await completePending(access, "deploy");
    expect(await held(), "after it").to.equal(1);
  });

  it("can be read by another client, which takes only listed records", async () => {
    const record = await usableRecord(client.folder, "deploy");
    const reader = new DirectoryReader(mesh, join(path, "another"));
    try {
      await reader.expectListed(record, true);
      const { plan } = record;
      const forged = { ...record, plan: { ...plan, policy: { ...plan.policy, dailyLimit: 1 } } };
      expect(await codeOf(reader.expectListed(forged))).to.equal("record-outdated");
      const invented = { ...record, plan: { ...plan, keyId: new Uint8Array(16) } };
      expect(await codeOf(reader.expectListed(invented, true))).to.equal("record-unlisted");
      await reader.expectListed(invented);
    } finally {
      reader.close();
    }
  });

  it("is compared with the last state that was read while the ledger is away", async () => {
    const record = await usableRecord(client.folder, "deploy");
    const known = new DirectoryReader(mesh, client.folder.directories);
    const unknown = new DirectoryReader(mesh, join(path, "empty"));
    await proxy.stop();
    try {
      expect(await known.listingOf(record)).to.equal("current");
      expect(await codeOf(unknown.listingOf(record))).to.equal("refused");
      // The version is stored by custodians, and counts once it is listed.
      expect(await codeOf(rotateKey(access, "deploy", { without: [] }))).to.equal("refused");
      expect(encodeRecord(await usableRecord(client.folder, "deploy"))).to.deep.equal(encodeRecord(record));
    } finally {
      await proxy.start();
      known.close();
      unknown.close();
    }
    const next = (await completePending(access, "deploy")).record;
    expect(next?.plan.previous).to.deep.equal(recordDigest(record));
    expect(await access.directory.reader.newest(client.folder.identity.pin)).to.have.property("version", 3);
  });

  it("is believed only if two nodes of others agree on it", async () => {
    const record = await usableRecord(client.folder, "deploy");
    const liar = await new Proxy(served.url).start();
    const lieAbout = (word: number): void => {
      const [start, end] = [2 + 64 * word, 66 + 64 * word];
      liar.lie = ({ method }, result) =>
        method === "eth_call"
          ? `${String(result).slice(0, start)}${"7".padStart(64, "0")}${String(result).slice(end)}`
          : result;
    };
    const read = async (...rpc: readonly string[]): Promise<unknown> => {
      const reader = new DirectoryReader({ ...mesh, ownNode: false, rpc }, join(path, "others"));
      return codeOf(reader.listingOf(record)).finally(() => reader.close());
    };
    try {
      expect(await read(proxy.url)).to.equal("too-few-endpoints");
      for (const [word, what] of ["number", "block", "root"].entries()) {
        lieAbout(word);
        expect(await read(proxy.url, liar.url), what).to.equal("endpoints-disagree");
      }
      expect(await read(proxy.url, served.url)).to.equal("it worked");
    } finally {
      await liar.stop();
    }
  });

  it("lists a new key when its creation is repeated after the ledger was away", async () => {
    const { entries } = await access.directory.reader.newest(client.folder.identity.pin);
    await proxy.stop();
    expect(await codeOf(create("repeated"))).to.equal("refused");
    const begun = (await client.folder.read("repeated")).pending;
    await proxy.start();
    expect((await create("repeated")).plan).to.deep.equal(begun?.record.plan);
    expect((await access.directory.reader.newest(client.folder.identity.pin)).entries.size).to.equal(entries.size + 1);
  });

  it("lists keys that existed before it, with their next version", async () => {
    const old = await createKey(client, "old", newKey(servers.slice(1), 2, client.folder.identity.pin));
    expect(await access.directory.reader.listingOf(old)).to.equal("unlisted");
    await rotateKey(access, "old", { without: [] });
    expect(await access.directory.reader.listingOf(await usableRecord(client.folder, "old"))).to.equal("current");
    expect(await sharesAt(servers[3] as CustodianServer)).to.equal(1);
  });

  it("lists a version again that a reorganisation has removed, and keeps the older shares until then", async () => {
    const first = await create("forked");
    await mine();
    const chain = await takeSnapshot();
    const second = await rotateKey(access, "forked", { without: [] });
    await chain.restore();
    await mine();
    expect(await access.directory.reader.listingOf(first)).to.equal("current");
    const held = async (): Promise<number> => {
      await completePending(access, "forked");
      return (await client.custodians.status(second.plan.custodians[0]!, first.plan.keyId)).records.length;
    };
    expect(await held(), "before the update is final").to.equal(2);
    expect(await access.directory.reader.listingOf(second)).to.equal("current");
    await mine();
    expect(await held(), "after it").to.equal(1);
  });

  it("is read anew if the copy in the folder is lost, or does not lead to the root", async () => {
    const { pin } = client.folder.identity;
    const { version, entries } = await access.directory.reader.newest(pin);
    await rm(client.folder.directories, { recursive: true });
    const reader = new DirectoryReader(mesh, client.folder.directories);
    try {
      const again = await reader.newest(pin);
      expect(again.version).to.equal(version);
      expect([...again.entries.keys()].toSorted()).to.deep.equal([...entries.keys()].toSorted());
    } finally {
      reader.close();
    }
  });

  it("has versions that custodians have made without the customer, once it returns, and older shares are kept until then", async () => {
    const standby = servers.slice(3).map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint }));
    const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin);
    const first = await createKey(access, "repaired", { ...key, mandate: { standby, silence: 3_600, refresh: 0 } });
    await mine();
    await completePending(access, "repaired");
    servers[1]?.lie();
    const isReported = async (): Promise<boolean> =>
      (await readdir(join((servers[0] as CustodianServer).folder, "custody", "lies"))).length > 0;
    const accused = new Promise<void>((resolve) => ((servers[0] as CustodianServer).onAccused = resolve));
    for (let i = 0; i < 10 && !(await isReported()); i++) await client.custodians.sign(first, new Uint8Array(1));
    await accused;
    await servers[0]?.caretaker?.look();

    const honest = first.plan.custodians[0] as Target;
    const versions = async (): Promise<number> =>
      (await client.custodians.status(honest, first.plan.keyId)).records.length;
    expect(await versions()).to.equal(2);
    expect(await access.directory.reader.listingOf(first), "the ledger's version still signs").to.equal("current");
    expect(await client.custodians.sign(first, new Uint8Array(1))).to.have.length(64);
    const unlisted = (await client.custodians.successor(first))?.record as KeyRecord;
    const { reader } = access.directory;
    expect(await codeOf(reader.expectListed(unlisted)), "for a client that has followed").to.equal("it worked");
    expect(await codeOf(reader.expectListed(unlisted, true)), "from another client").to.equal("record-outdated");
    await keepUp(access);
    const next = await usableRecord(client.folder, "repaired");
    expect(next.plan.version).to.equal(2);
    expect(await access.directory.reader.listingOf(next)).to.equal("current");
    await mine();
    await keepUp(access);
    expect(await versions()).to.equal(1);
  });

  it("of a new customer lists a key that the approvers have given to it", async () => {
    await create("handed");
    const next = await keysClient(join(path, "next"));
    const { identity, directories } = next.folder;
    const directory = new DirectoryClient({
      mesh,
      identity,
      privateKey,
      folder: directories,
      patience: 0,
      signBySwarm,
    });
    try {
      const handover = { without: [], customer: identity.pin };
      for (const number of [1, 2]) {
        const file = recoveryFile(client, "handed", number);
        await asRecovery(next, "handed", file, (approver, record) => approveRotation(approver, record, handover));
      }
      await clock.advance(3_600_000);
      const record = await rotateKey({ ...next, directory }, "handed", handover);
      expect(await directory.reader.listingOf(record)).to.equal("current");
      await mine();
      await keepUp({ ...next, directory });
      const { records } = await next.custodians.status(record.plan.custodians[0] as Target, record.plan.keyId);
      expect(records).to.deep.equal([recordDigest(record)]);
    } finally {
      directory.close();
      next.close();
    }
  });

  it("is read in a few requests, and from a custodian's copy if the node has dropped its events", async () => {
    const { identity, directories } = client.folder;
    const copies = copiesAt(client);
    const owner = new DirectoryClient({
      mesh,
      identity,
      privateKey,
      folder: directories,
      patience: 0,
      signBySwarm,
      copies,
    });
    const readers: DirectoryReader[] = [];
    const read = async (from?: DirectoryCopies): Promise<string[]> => {
      const reader = new DirectoryReader(mesh, join(path, `copy-${readers.length}`), from);
      readers.push(reader);
      const { entries } = await reader.newest(identity.pin);
      return [...entries].map(([id, { digest }]) => id + hexlify(digest)).sort();
    };
    try {
      await createKey({ ...client, directory: owner }, "copied", newKey(servers, 3, identity.pin));
      const first = await mineOld();
      // The copies lack this key, whose event the node still has.
      await createKey(access, "later", newKey(servers, 3, identity.pin));
      proxy.calls.length = 0;
      const all = await read();
      expect(proxy.calls.filter(({ method }) => method === "eth_getLogs")).to.have.length.below(5);
      for (const prune of [refuseBefore, omitBefore]) {
        prune(proxy, first);
        expect(await read(copies), prune.name).to.deep.equal(all);
        expect(await codeOf(read()), prune.name).to.equal("history-missing");
      }
      const { pin, endpoint } = newKey(servers, 3, identity.pin).custodians[0] as Target;
      const foreign = client.custodians.exchangeCopy({ pin, endpoint }, { customer: pin, entries: [] });
      expect(await codeOf(foreign)).to.equal("directory-customer");
    } finally {
      omitBefore(proxy, 0);
      for (const one of [owner, ...readers]) one.close();
    }
  });

  it("has the state of custodians' logs, so that none can start its log anew unnoticed", async () => {
    const record = await usableRecord(client.folder, "deploy");
    await client.custodians.sign(record, new TextEncoder().encode("a message"));
    expect(await auditKey(access, record)).to.include({ anchor: undefined });
    expect(await anchorLogs(access, ["deploy"])).to.deep.equal({ anchored: ["deploy"], findings: [] });
    expect((await anchorLogs(access, ["deploy"])).anchored, "once in an epoch").to.deep.equal([]);
    expect(await access.directory.reader.listingOf(record), "the key beside it").to.equal("current");

    const liar = servers[2] as CustodianServer;
    await liar.stop();
    await rm(join(liar.folder, "custody", "audit"), { recursive: true });
    await liar.start();
    // Another user has seen no earlier log.
    await rm(join(client.folder.path, "audits"), { recursive: true });
    const { anchor, findings } = await auditKey(access, record);
    expect(anchor?.positions).to.have.length(3);
    expect(
      findings
        .filter(({ problem }) => problem !== "missing")
        .map(({ problem, custodian }) => [problem, custodian?.endpoint]),
    ).to.deep.equal([["truncated", liar.endpoint]]);
    expect(findings[0]?.detail).to.include("on the ledger since epoch 1");
  });

  describe("while the customer runs no program", () => {
    const REFRESH = 30 * 86_400;
    const MESSAGE = new TextEncoder().encode("a message");
    let own: CustodianServer[];
    /** By number, from 1. */
    const versions: KeyRecord[] = [];

    const server = (i: number): CustodianServer => own[i] as CustodianServer;
    const version = (number: number): KeyRecord => versions[number] as KeyRecord;
    const targetOf = (i: number): Target => ({ pin: server(i).identity.pin, endpoint: server(i).endpoint });
    const revoke = (i: number): void => void revokedPins.add(Buffer.from(server(i).identity.pin).toString("hex"));
    const heldBy = async (i: number, { plan }: KeyRecord): Promise<readonly Uint8Array[]> =>
      (await client.custodians.status(targetOf(i), plan.keyId)).records;
    /** Has a custodian look after its keys, also after its turn has come. Returns the holders of the newest version. */
    const look = async (i: number): Promise<number[]> => {
      await server(i).caretaker?.look();
      await clock.advance(300_000);
      await server(i).caretaker?.look();
      const known = versions.at(-1) as KeyRecord;
      const record = (await client.custodians.successor(known))?.record ?? known;
      versions[record.plan.version] = record;
      return record.plan.custodians.map(({ endpoint }) => own.findIndex((one) => one.endpoint === endpoint));
    };
    /** The answer of a custodian to the first step of a plan under the mandate. */
    const joins = (
      i: number,
      before: KeyRecord,
      replaced: readonly (readonly [number, Target])[],
    ): Promise<unknown> => {
      const plan = encodePlan(mandatedPlan(before, new Map(replaced), new Uint8Array(16)));
      const body = encodeRunRequest({ plan, step: STEP.join, messages: [] });
      return codeOf((async () => server(i).custodian?.run(body, server(i).identity.pin))());
    };

    before(async () => {
      own = await startCustodians(join(path, "alone"), 6, [client.pin], clock);
      const mandate = { standby: [3, 4, 5].map(targetOf), silence: 366 * 86_400, refresh: REFRESH };
      // Its block is not final when the command ends.
      versions[1] = await createKey(access, "alone", {
        ...newKey(own.slice(0, 3), 2, client.folder.identity.pin),
        mandate,
      });
    });
    after(async () => {
      revokedPins.clear();
      for (const one of own) await one.stop();
    });

    it("custodians refresh the key once, and replace one another after that", async () => {
      await clock.advance(REFRESH * 1_000);
      expect(await look(0)).to.deep.equal([0, 1, 2]);
      expect(versions.at(-1)?.plan.version, "refreshed").to.equal(2);
      revoke(1);
      expect(await look(0)).to.deep.equal([0, 3, 2]);
      // In the listed version, which custodian 3 never had.
      server(2).lie();
      await server(1).stop();
      const accused = new Promise<void>((resolve) => (server(0).onAccused = resolve));
      const stale = new CustodianClient(client.folder.identity);
      stale.successor = async () => undefined;
      expect(await codeOf(stale.sign(version(1), MESSAGE))).to.equal("custody-too-few");
      await accused.finally(() => stale.close());
      await server(1).start();
      await server(2).stop();
      expect(await look(0)).to.deep.equal([0, 3, 4]);
      expect(await heldBy(0, version(1)), "no share is erased").to.deep.equal(versions.slice(1).map(recordDigest));
      expect(await access.directory.reader.listingOf(version(1))).to.equal("current");
      expect(await codeOf(access.directory.reader.expectListed(version(4)))).to.equal("it worked");
      const signature = await client.custodians.sign(version(4), MESSAGE);
      expect(nativeSignatures.verifyEd25519(version(1).keys.ed25519, MESSAGE, signature)).to.equal(true);
    });

    it("they neither refresh it again nor go back to an earlier version", async () => {
      await clock.advance(REFRESH * 1_000);
      expect(await joins(0, version(4), []), "a refresh").to.equal("custody-mandate");
      expect(await joins(0, version(1), []), "of the listed version").to.equal("custody-mandate");
      // One from standby, and one that was replaced and would replace another one.
      revokedPins.clear();
      revoke(2);
      for (const i of [4, 1]) {
        const runs = join(server(i).folder, "custody", "runs");
        const before = await readdir(runs);
        await look(i);
        expect(await readdir(runs), `runs of custodian ${i}`).to.deep.equal(before);
      }
      expect(versions.at(-1)?.plan.version).to.equal(4);
    });

    it("the customer lists all that it has missed, and older shares are erased once that is final", async () => {
      // An operation has stored version 2 without listing it.
      const second = (await client.custodians.newest(targetOf(0), version(1).plan.keyId, 1)) as Successor;
      expect(second.record.plan.version).to.equal(2);
      await storeSuccessor(client.folder, "alone", version(1), { ...second, steps: [] });
      await storeSuccessor(
        client.folder,
        "alone",
        version(2),
        (await client.custodians.successor(version(2))) as Successor,
      );
      await keepUp(access);
      expect(await access.directory.reader.listingOf(version(4))).to.equal("current");
      expect(await codeOf(access.directory.reader.expectListed(version(3)))).to.equal("record-outdated");
      expect(await heldBy(0, version(1)), "before it is final").to.have.length(4);
      await mine();
      await keepUp(access);
      for (const i of [0, 3, 4]) expect(await heldBy(i, version(1))).to.deep.equal([recordDigest(version(4))]);
      expect(await sharesAt(server(1)), "of the first one that was replaced").to.equal(0);
    });

    it("it lists later versions too, although a custodian that was replaced never answers", async () => {
      expect((await client.folder.read("alone")).unfinished?.custodians).to.deep.equal([targetOf(2)]);
      await look(0);
      revoke(4);
      expect(await look(0)).to.deep.equal([0, 3, 5]);
      const before = await access.directory.reader.newest(client.folder.identity.pin);
      await keepUp(access);
      expect(await access.directory.reader.listingOf(version(6))).to.equal("current");
      const after = await access.directory.reader.newest(client.folder.identity.pin);
      expect(after.version - before.version, "updates for a refresh and a repair").to.equal(1);
    });

    it("it does not list other terms than its own", async () => {
      const { plan, keys } = version(6);
      const record = { keys, plan: { ...plan, version: 7, policy: { ...plan.policy, dailyLimit: 7 } } };
      await storeSuccessor(client.folder, "alone", version(6), { record, receipts: [new Uint8Array(1)], steps: [] });
      expect((await client.folder.read("alone")).unfinished).to.equal(undefined);
    });
  });

  it("is updated by a daemon only within its daily fees", async () => {
    const { identity, directories: folder } = client.folder;
    const createWithin = (dailyFees: bigint) => {
      const spending = { folder: join(path, "spending"), dailyFees };
      const directory = new DirectoryClient({ mesh, identity, privateKey, folder, patience: 0, signBySwarm, spending });
      return createKey({ ...client, directory }, "limited", newKey(servers.slice(0, 3), 2, identity.pin)).finally(() =>
        directory.close(),
      );
    };
    expect(await codeOf(createWithin(1n))).to.equal("spending-limit");
    expect(await access.directory.reader.listingOf(await createWithin(10n ** 18n))).to.equal("current");
  });

  describe("after a thief of the group keys has written to it", () => {
    const MESSAGE = new TextEncoder().encode("a message");
    const opened: DirectoryClient[] = [];
    after(() => opened.forEach((one) => one.close()));

    /** The customer with its folder and cache, and a mesh file that names this directory. */
    const accessTo = (keyDirectory: string): typeof access => {
      const { identity, directories: folder } = client.folder;
      const options = { mesh: { ...mesh, keyDirectory }, identity, privateKey, folder, patience: 0, signBySwarm };
      const directory = new DirectoryClient(options);
      opened.push(directory);
      client.folder.expectListed = (record) => directory.reader.expectListed(record);
      return { ...client, directory };
    };

    for (const { what, forged, use } of [
      { what: "bytes that are no records", forged: { root: rootOf(1), records: "0xff" }, use: "it worked" },
      { what: "a false root", forged: { root: rootOf(1) }, use: "it worked" },
      { what: "a false record", forged: {}, use: "record-outdated" },
    ]) {
      it(`is replaced by a new one in which keys work again, after ${what}`, async () => {
        const [name, { pin }] = [`stolen-${opened.length}`, client.folder.identity];
        const stolen = await deployDirectory(deployed.mesh);
        const first = await createKey(accessTo(stolen.target as string), name, newKey(servers.slice(0, 3), 2, pin));
        await usableRecord(client.folder, name);
        const tree = KeyTree.of([{ keyId: first.plan.keyId, digest: recordDigest(first) }]);
        const invented = { ...first, plan: { ...first.plan, version: 1_000 } };
        const { previousRoot, root, records } = changeOf(pin, 2, [recordChange(tree, invented, [], first)]);
        const roots = { previousRoot: hexlify(previousRoot), root: hexlify(root) };
        await post(deployed.mesh, stolen, { customer: hexlify(pin), version: 2n, ...roots, records, ...forged });

        const blocked = accessTo(stolen.target as string);
        expect(await codeOf(usableRecord(client.folder, name)), "use").to.equal(use);
        const refusal = use === "it worked" ? "bad-answer" : use;
        expect(await codeOf(rotateKey(blocked, name, { without: [] })), "rotation").to.equal(refusal);

        const replaced = accessTo((await deployDirectory(deployed.mesh)).target as string);
        await usableRecord(client.folder, name);
        await rotateKey(replaced, name, { without: [] });
        const record = await usableRecord(client.folder, name);
        expect(await replaced.directory.reader.listingOf(record)).to.equal("current");
        const signature = await client.custodians.sign(record, MESSAGE);
        expect(nativeSignatures.verifyEd25519(first.keys.ed25519, MESSAGE, signature)).to.equal(true);
      });
    }
  });
});
