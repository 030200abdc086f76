/**
 * A gateway-class device as a shard holder: it stores only shards of fleets that have added it, from their registrars.
 */
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";
import { HDNodeWallet, hexlify } from "ethers";
import { network } from "hardhat";

import { freePorts } from "../../src/base/net/free-ports.js";
import { type MeshLedger, openMeshLedger } from "../../src/committee/client/ledger.js";
import {
  type OpenHolders,
  openHolders,
  reachableHolders,
  registeredHolders,
} from "../../src/shards/client/registrar/shard-holders.js";
import { readOffers } from "../../src/committee/client/offers.js";
import { offeredCandidates } from "../../src/custody/client/candidates.js";
import { newKeyFor } from "../../src/custody/client/choosing.js";
import { createKey } from "../../src/custody/client/custody-keys.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { createLogger, silentLogger } from "../../src/base/runtime/log.js";
import { type MeshFile, fingerprintOf } from "../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { refused as refusal } from "../../src/base/statements/errors.js";
import { Holding } from "../../src/shards/node/holding.js";
import { type RunningHolder, startHolder } from "../../src/daemon/holder.js";
import { initialiseHolder, openHolder } from "../../src/daemon/holder-folder.js";
import { type Mesh } from "../contracts/mesh.js";
import { makeRoot } from "../ca/core/fixtures.js";
import { BATCH, withFleet } from "../contracts/shard-map-fixture.js";
import { eventually } from "../e2e/waiting.js";
import { Proxy } from "../ledger/support/proxy.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { keysClient, newKey, startCustodians } from "../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const PASSPHRASE = "correct horse";
/** Mnemonic of the accounts in Hardhat's networks. */
const PHRASE = "test test test test test test test test test test test junk";
const NAME = { fleetId: 1, subject: 0, version: 1 };
const GATEWAY = 7;

describe("a gateway as a shard holder", () => {
  let mesh: Mesh;
  let served: Served;
  let proxy: Proxy;
  let file: MeshFile;
  let ledger: MeshLedger;
  let path: string;
  let endpoint: string;
  let sidePort: number | undefined;
  let holder: RunningHolder;
  let holders: OpenHolders;
  let customer: Awaited<ReturnType<typeof keysClient>>;

  async function start(log = silentLogger): Promise<RunningHolder> {
    const folder = await openDataFolder(path, "holder");
    const opened = await openHolder(folder, PASSPHRASE);
    const started = await startHolder({
      folder,
      ...opened,
      mesh: file,
      log,
      sidePort,
    });
    return { ...started, stop: () => started.stop().then(() => folder.close()) };
  }

  before(async () => {
    mesh = await withFleet(await network.create());
    served = await serve(mesh.on.provider);
    // Requests for a WebSocket are refused.
    proxy = await new Proxy(served.url).start();
    const rootCertificate = await makeRoot();
    file = {
      meshId: new Uint8Array(Buffer.from(mesh.meshId.slice(2), "hex")),
      chainId: 31337n,
      anchor: await mesh.anchor.getAddress(),
      deployedBlock: 0,
      rpc: [proxy.url],
      ownNode: true,
      rootCertificate,
      rootFingerprint: fingerprintOf(rootCertificate),
    };
    ledger = await openMeshLedger(file);
    const scratch = await scratchFolder();
    path = join(scratch, "gateway");
    customer = await keysClient(join(scratch, "customer"));
    const ports = await freePorts(2);
    [endpoint, sidePort] = [`127.0.0.1:${ports[0]}`, ports[1]];
    const folder = await openDataFolder(path, "holder");
    const { pin } = await initialiseHolder(
      folder,
      PASSPHRASE,
      { listen: endpoint, endpoint, quotaBytes: 1_000, customers: [customer.pin] },
      LIGHT_KDF,
    );
    await folder.close();
    holder = await start();
    const wallets = Array.from({ length: 20 }, (_, i) =>
      HDNodeWallet.fromPhrase(PHRASE, undefined, `m/44'/60'/0'/0/${i}`),
    );
    const wallet = wallets.find(({ address }) => address === mesh.registrar.address);
    const nowSeconds = (): number => Math.floor(Date.now() / 1000);
    const access = { ledger, wallet: wallet as HDNodeWallet, nowSeconds };
    holders = openHolders(access, [{ tlsPin: pin, endpoint }]);
  });
  after(async () => {
    holders.close();
    customer.close();
    await holder.stop();
    ledger.close();
    await proxy.stop();
    await served.close();
    await removeScratchFolders();
  });

  const row = (at: number, length = 48) => ({
    id: new Uint8Array(32).fill(at),
    device: GATEWAY + 1,
    bytes: new Uint8Array(length).fill(at),
  });
  const deliver = (...rows: ReturnType<typeof row>[]): Promise<void> => {
    const [own] = holders.list;
    return holders.deliverTo(own as (typeof holders.list)[number], NAME, rows);
  };
  const causeOf = async (work: Promise<unknown>): Promise<unknown> => {
    const error: unknown = await work.catch((raised: unknown) => raised);
    return ((error as Error).cause as { code?: unknown }).code;
  };

  it("reports its free space on its side port", async () => {
    const text = await (await fetch(`http://127.0.0.1:${sidePort}/metrics`)).text();
    expect(text).to.match(/^swarmkeep_disk_free_bytes\{role="holder",folder="data"\} \d+$/m);
  });

  it("is a custodian of keys for the configured clients", async () => {
    const others = await startCustodians(join(path, ".."), 2, [customer.pin]);
    try {
      const own = { pin: holders.list[0]?.tlsPin as Uint8Array, endpoint, shares: 1 };
      const key = newKey(others, 2, customer.folder.identity.pin);
      const record = await createKey(customer, "deploy", { ...key, custodians: [own, ...key.custodians] });
      await others[0]?.stop();
      const message = new Uint8Array(20);
      const signature = await customer.custodians.sign(record, message);
      expect(nativeSignatures.verifyEd25519(record.keys.ed25519, message, signature)).to.equal(true);
    } finally {
      for (const one of others) await one.stop();
    }
  });

  it("refuses shards of a fleet to which it was not added, and is used by the generator once it was", async () => {
    expect(await reachableHolders(holders.list)).to.have.length(1);
    expect(await causeOf(deliver(row(1)))).to.equal("not-offered");
    const [own] = holders.list;
    await mesh.shards.connect(mesh.registrar).addHolder(BATCH, GATEWAY, hexlify(own?.tlsPin ?? ""), endpoint);
    // The offer has to be final first.
    await mesh.on.networkHelpers.mine(4);
    const registered = await registeredHolders(ledger, 1);
    expect(registered).to.deep.equal(holders.list);
    for (;;) {
      const error: unknown = await deliver(row(1)).catch((raised: unknown) => raised);
      if (error === undefined) break;
      expect(((error as Error).cause as { code: string }).code).to.equal("not-offered");
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  });

  it("is chosen as a custodian among the offers on the ledger", async () => {
    const others = await startCustodians(join(path, "../offered"), 2, [customer.pin]);
    try {
      for (const [i, { identity, endpoint: at }] of others.entries()) {
        const { shards, registrar } = mesh;
        await shards.connect(registrar).addHolder(BATCH, GATEWAY + 1 + i, hexlify(identity.pin), at);
      }
      await mesh.shards.connect(mesh.registrar).addHolder(BATCH, GATEWAY + 3, hexlify(new Uint8Array(32)), "gone:1");
      await mesh.shards.connect(mesh.registrar).removeHolder(BATCH, GATEWAY + 3);
      const candidates = await offeredCandidates(file, customer.folder.identity.pin, []);
      const pins = [holders.list[0]?.tlsPin, ...others.map(({ identity }) => identity.pin)];
      expect(candidates.map(({ pin }) => pin)).to.have.deep.members(pins);
      expect(new Set(candidates.map(({ operator }) => operator))).to.deep.equal(new Set([mesh.registrar.address]));
      const key = await newKeyFor(customer, "offered", { custodians: 3, candidates });
      const record = await createKey(customer, "offered", key);
      const message = new Uint8Array(20);
      const signature = await customer.custodians.sign(record, message);
      expect(nativeSignatures.verifyEd25519(record.keys.ed25519, message, signature)).to.equal(true);
    } finally {
      for (const one of others) await one.stop();
    }
  });

  it("keeps its offer as a custodian if a registrar offers its pin with another address", async () => {
    const before = await readOffers(ledger);
    await mesh.shards.connect(mesh.registrar).addHolder(BATCH, GATEWAY + 4, holders.list[0]!.tlsPin, "other:1");
    expect(await readOffers(ledger)).to.deep.equal(before);
    expect((await readOffers(ledger, 1)).map((offer) => offer.endpoint)).to.contain("other:1");
  });

  it("returns samples to its registrar, also after a restart, and enforces its quota", async () => {
    expect(await causeOf(deliver(row(2, 1_000)))).to.equal("store-full");
    await holder.stop();
    holder = await start();
    const shown = await holders.sample(holders.list[0]!, NAME, [row(1).id, row(2).id]);
    expect(shown.shards).to.deep.equal([row(1).bytes, null]);
    expect(shown.count).to.equal(1);
  });

  it("lets its registrar wait until it has read the ledger after a start", async () => {
    await holder.stop();
    holder = await start();
    // From now on the holder gets no events, until the ledger has refused it twice.
    let refused = 0;
    proxy.refuse = ({ method }) => (method === "eth_getBlockReceipts" && refused++ < 2 ? "hang up" : undefined);
    expect((await holders.sample(holders.list[0]!, NAME, [])).count).to.equal(1);
    expect(refused).to.be.above(2);
    proxy.refuse = () => undefined;
  });

  it("gets shards that it has refused because it had yet to read their fleet or batch", async () => {
    const take = mock.method(Holding.prototype, "take").mock;
    for (const [call, code] of ["not-registrar", "unknown-device"].entries())
      take.mockImplementationOnce(() => Promise.reject(refusal(code, "it is not read yet", "Wait.")), call);
    const calls = await deliver(row(1))
      .then(() => take.callCount())
      .finally(() => take.restore());
    expect(calls).to.equal(3);
  });

  it("a holder is healthy only while it can read the ledger", async () => {
    const answers = (status: number): Promise<unknown> =>
      eventually(
        `/health answers ${status}`,
        async () => (await fetch(`http://127.0.0.1:${sidePort}/health`)).status === status || undefined,
      );
    await answers(200);
    await proxy.stop();
    await answers(503).finally(() => proxy.start());
    await answers(200);
  });

  it("waits for an unavailable ledger when it starts", async () => {
    await holder.stop();
    await proxy.stop();
    let say: (line: string) => void = () => undefined;
    const lines: string[] = [];
    const said = new Promise<string>((resolve) => (say = (line) => void (lines.push(line) === 2 && resolve(line))));
    const starting = start(createLogger({ name: "holder", destination: { write: (line) => say(line) } }));
    expect(await said).to.include("waiting for the ledger");
    expect(lines[0]).to.include(`the ledger endpoint ${proxy.url} is unreachable`);
    await proxy.start();
    holder = await starting;
  });

  it("deletes an ended version", async () => {
    const shards = mesh.shards.connect(mesh.registrar);
    const now = BigInt(await mesh.on.networkHelpers.time.latest());
    const map = { ...NAME, scheme: 1, threshold: 1, shards: 1, replicas: 1, graceSeconds: 0, rotationSeconds: 1 };
    const terms = { ...map, validFrom: now, validUntil: now + 3_600n, root: `0x${"77".repeat(32)}` };
    await shards.rotate(1, terms, "0x80");
    await shards.invalidate(1, 0, 1);
    await mesh.on.networkHelpers.mine(4);
    const [own] = holders.list;
    for (;;) {
      const { count } = await holders.sample(own as (typeof holders.list)[number], NAME, []);
      if (count === 0) break;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  });
});
