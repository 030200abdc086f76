/** `add` and `once` on a ledger in this process, whose requests the tests can intercept. No validator answers. */
import { generateKeyPairSync } from "node:crypto";
import { readdir, rename } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import {
  type AddRequest,
  type RegistrarSession,
  add,
  hold,
  once,
  openRegistrar,
  provision,
  release,
} from "../../src/api/registrar.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { decodeProvisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { openInventory } from "../../src/fleet/inventory/inventory.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { LedgerError } from "../../src/ledger/errors.js";
import { TransactionSender } from "../../src/ledger/sender.js";
import { ADD_LIMITS } from "../../src/registrar/line/limits.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../cli/command-line.js";
import { REGISTRAR } from "../committee/client/mesh-ledger.js";
import { type Mesh, SCOPES, word } from "../contracts/mesh.js";
import { revoke } from "../contracts/move-fixture.js";
import { POLICY, withFleet } from "../contracts/shard-map-fixture.js";
import { codeOf, errorOf } from "../errors.js";
import { type Served, serve } from "../ledger/support/serve.js";

type Ask = () => Promise<unknown>;
const fleet = 1;
const publicKey = (): string =>
  generateKeyPairSync("ed25519").publicKey.export({ format: "pem", type: "spki" }) as string;

describe("a factory line", () => {
  let mesh: Mesh;
  let served: Served;
  let session: RegistrarSession;
  /** Each handles the next request of its method, in place of the ledger. */
  const intercepted = new Map<string, (ask: Ask) => Promise<unknown>>();
  /** While this is set, no later block becomes final. */
  let lastFinal: unknown;

  const chain = (method: string, ...params: unknown[]) => mesh.on.provider.request({ method, params });
  const requestOf = (...serials: string[]): AddRequest => ({
    fleet,
    devices: serials.map((serialNumber) => ({ serialNumber })),
  });
  const idOf = (key: string) => ({ caller: "line", key });
  const batches = async (): Promise<number> => Number((await mesh.fleets.fleetOf(fleet)).batches);
  const isHeld = async (index: number): Promise<boolean> => mesh.revocations.isRevoked(index);

  /** Registers a fleet at the next free index, as another registrar would. */
  async function takeIndexes(): Promise<void> {
    const base = 256n * (((await mesh.fleets.nextIndex()) + 255n) / 256n);
    await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(9), base, 1);
  }

  /** Returns the indexes of a serial number in the folder, all of which the ledger has to have. */
  async function indexesOf(serial: string): Promise<number[]> {
    const inventory = await openInventory(session.folder);
    const own = inventory.batches.filter(({ facts }) => facts.lineFleet === fleet);
    expect(own.map(({ facts }) => facts.registered?.batch)).to.deep.equal(own.map((_, i) => i + 1));
    expect(await batches()).to.equal(own.length + 1);
    return (await inventory.find(serial)).map(({ device }) => device.index);
  }

  /** Has the next transaction end with an error that leaves its outcome unknown, after `meanwhile` has handled it. */
  function interrupt(meanwhile: (send: Ask) => Promise<unknown>): void {
    const { prototype } = TransactionSender;
    const { send } = prototype;
    prototype.send = async ({ to, data }) => {
      prototype.send = send;
      await meanwhile(() => mesh.registrar.sendTransaction({ to: to ?? null, data }));
      throw new LedgerError("outcome-unknown", "the outcome of the transaction is unknown");
    };
  }

  before(async () => {
    mesh = await withFleet(await network.create(), 3n);
    served = await serve({
      async request(call) {
        const handle = intercepted.get(call.method) ?? ((ask: Ask) => ask());
        intercepted.delete(call.method);
        if (lastFinal !== undefined) {
          const params = (call.params as unknown[] | undefined)?.map((one) => (one === "finalized" ? lastFinal : one));
          return handle(() => chain(call.method, ...(params ?? [])));
        }
        // Makes earlier blocks final.
        if (call.method === "eth_blockNumber") for (const _ of [1, 2]) await chain("evm_mine");
        return handle(() => mesh.on.provider.request(call));
      },
    });
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
    const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    const path = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF)).close();
    await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);
    session = await openRegistrar(path, PASSPHRASE);
  });
  after(async () => {
    await session.close();
    await served.close();
    await removeScratchFolders();
  });

  it("puts simultaneous requests into one transaction, and fails a bad or repeated device alone", async () => {
    const outcomes = await Promise.allSettled([
      ...Array.from({ length: 14 }, (_, i) => add(session, requestOf(`A-${i}`))),
      add(session, requestOf(" a-3")),
      add(session, { fleet, devices: [{ serialNumber: "B-0", mac: "none" }, ...requestOf("A-0", "B-1", "").devices] }),
      add(session, { ...requestOf("B-2"), scope: "grp:elsewhere" }),
      add(session, { ...requestOf("B-3"), fleet: 9 }),
    ]);
    const shown = outcomes.map((one) => (one.status === "rejected" ? one.reason.code : one.value.devices[0]?.index));
    const first = Array.from({ length: 14 }, (_, i) => 256 + i);
    expect(shown).to.deep.equal([...first, "serial-taken", 270, "scope-not-allowed", "unknown-fleet"]);
    const { refused } = (outcomes[15] as PromiseFulfilledResult<Awaited<ReturnType<typeof add>>>).value;
    expect(refused.map(({ position, code }) => `${position} ${code}`)).to.deep.equal([
      "0 bad-inventory",
      "1 serial-taken",
      "3 bad-inventory",
    ]);
    expect([await indexesOf("B-1"), await batches()]).to.deep.equal([[270], 2]);
  });

  it("refuses the serial number of a living or held device, but not of a revoked one", async () => {
    await hold(session, { devices: ["A-1"] });
    expect((await errorOf(add(session, requestOf("A-1")))).message).to.include("device 257 already has");
    await revoke(mesh, [1], [1n << 1n]);
    const { index } = (await add(session, requestOf("A-1"))).devices[0]!;
    expect((await errorOf(add(session, requestOf("A-1")))).message).to.include(`device ${index} already has`);
  });

  it("returns the provisioning file of a device's own key, in a batch apart from those without keys", async () => {
    const [key, other] = [publicKey(), publicKey()];
    const devices = [key, key, other].map((one, i) => ({ serialNumber: `K-${i}`, key: one, columns: { Site: "x" } }));
    const [keyed, plain] = await Promise.all([add(session, { fleet, devices }), add(session, requestOf("K-3"))]);
    expect(keyed.refused.map(({ position }) => position)).to.deep.equal([1]);
    expect(keyed.batch).not.to.equal(plain.batch);
    const { index, enrolment } = decodeProvisioning(Buffer.from(keyed.devices[1]!.provisioning ?? ""), "answer");
    expect([index, enrolment.fleetId]).to.deep.equal([keyed.devices[1]!.index, fleet]);
    expect(Buffer.from(other.split("\n")[1]!, "base64").subarray(-32)).to.deep.equal(Buffer.from(enrolment.key.bytes));
  });

  it("refuses wrong requests before it writes or sends anything", async () => {
    const [one, before] = [requestOf("C-0"), await batches()];
    const columns = Object.fromEntries(Array.from({ length: ADD_LIMITS.headings + 1 }, (_, i) => [`h${i}`, ""]));
    const cases: [Partial<AddRequest>, string][] = [
      [{ devices: [] }, "bad-number"],
      [{ devices: [null as never] }, "bad-number"],
      [{ devices: Array(ADD_LIMITS.devices + 1).fill(one.devices[0]!) }, "bad-number"],
      [{ devices: [{ serialNumber: "C-0", columns }] }, "bad-number"],
      [{ devices: [{ serialNumber: "C".repeat(ADD_LIMITS.characters) }] }, "bad-inventory"],
      [{ devices: [{ serialNumber: "C-0", key: "no key" }] }, "bad-inventory"],
      [{ devices: [...one.devices, { serialNumber: "C-1", key: publicKey() }] }, "conflicting-option"],
      [{ codeLifetimeSeconds: 600 }, "conflicting-option"],
      [{ withCodes: true, codeLifetimeSeconds: 31 * 86_400 }, "bad-number"],
      [{ firstBoot: "est" }, "join-method"],
      [{ lifetimeSeconds: 2 * 86_400 }, "lifetime-too-short"],
      [{ withinFleets: [2] }, "unknown-fleet"],
    ];
    for (const [wrong, code] of cases) expect(await codeOf(add(session, { ...one, ...wrong })), code).to.equal(code);
    expect(await batches()).to.equal(before);
  });

  it("makes its batch anew if another registrar takes the indexes", async () => {
    intercepted.set("eth_estimateGas", (ask) => takeIndexes().then(ask));
    const { devices } = await add(session, requestOf("D-0"));
    expect(intercepted.size).to.equal(0);
    expect(await indexesOf("D-0")).to.deep.equal([devices[0]!.index]);
    expect((await readdir(join(session.folder, "batches"))).filter((name) => name.startsWith("."))).to.deep.equal([]);
  });

  const FATES: Record<string, (send: Ask) => Promise<unknown>> = {
    "was mined": (send) => send(),
    "was lost": async () => undefined,
    "was lost, and another batch has its indexes": () => takeIndexes(),
    "is mined only just before the next one": async (send) => {
      intercepted.set("eth_estimateGas", (ask) => send().then(ask));
    },
  };
  for (const [fate, meanwhile] of Object.entries(FATES)) {
    it(`registers a device once if its transaction ${fate}`, async () => {
      const send = () => once(session, idOf(fate), "add", requestOf(fate));
      interrupt(meanwhile);
      expect(await codeOf(send())).to.equal("outcome-unknown");
      // Another request comes first, and has to settle the interrupted batch.
      await add(session, requestOf(`after one that ${fate}`));
      const answer = await send();
      expect(await indexesOf(fate)).to.deep.equal([answer.devices[0]!.index]);
      expect(await send()).to.deep.equal(answer);
    });
  }

  it("keeps a mined batch that a lagging node does not show", async () => {
    const send = () => once(session, idOf("lagging"), "add", requestOf("L-0"));
    const before = await chain("eth_blockNumber");
    const lagInHistory = (): void => {
      intercepted.set("eth_blockNumber", async () => (lagInHistory(), before));
    };
    intercepted.set("eth_getTransactionReceipt", (ask) => {
      lagInHistory();
      intercepted.set("eth_call", async () => word(0));
      return ask();
    });
    try {
      expect(await codeOf(send())).to.equal("batch-unseen");
      // The next round sees that the indexes are taken, but not by which batch.
      expect(await codeOf(send())).to.equal("batch-unseen");
    } finally {
      intercepted.clear();
    }
    const { devices } = await send();
    expect(await indexesOf("L-0")).to.deep.equal([devices[0]!.index]);
  });

  it("registers nothing while the folder lacks the fleet's newest batch, as after a restore", async () => {
    const { batch, devices } = await add(session, requestOf("M-0"));
    const [path, aside] = [join(session.folder, "batches", batch), join(await scratchFolder(), batch)];
    await rename(path, aside);
    expect(await codeOf(add(session, requestOf("M-0")))).to.equal("batch-missing");
    // It comes back as `register` leaves a batch if it is killed after its transaction.
    const folder = await openBatchFolder(aside);
    const { lineFleet: _, ...facts } = folder.facts;
    await folder.save({ ...facts, registered: undefined });
    await rename(aside, path);
    expect((await errorOf(add(session, requestOf("M-0")))).message).to.include(`device ${devices[0]!.index} already`);
    await (await openBatchFolder(path)).save(folder.facts);
  });

  it("gives no answer for a batch that a reorganisation drops, and registers it for the repetition", async () => {
    const snapshot = await chain("evm_snapshot");
    intercepted.set("eth_getTransactionReceipt", async (ask) => {
      intercepted.set("eth_blockNumber", async (number) => {
        await chain("evm_revert", snapshot);
        await takeIndexes();
        for (let i = 0; i < 8; i++) await chain("evm_mine");
        return number();
      });
      return ask();
    });
    const send = () => once(session, idOf("reorganised"), "add", requestOf("R-0"));
    expect(await codeOf(send())).to.equal("batch-reorganised");
    const { devices } = await send();
    expect(await indexesOf("R-0")).to.deep.equal([devices[0]!.index]);
  });

  for (const fate of ["a reorganisation mines it", "the refusal becomes final"]) {
    it(`keeps the batch of a reverted transaction until ${fate}`, async () => {
      const send = () => once(session, idOf(fate), "add", requestOf(fate));
      const snapshot = await chain("evm_snapshot");
      lastFinal = await chain("eth_blockNumber");
      intercepted.set("eth_estimateGas", async (ask) => {
        const gas = await ask();
        await takeIndexes();
        // A second transaction is a fault, which must not wait for finality.
        intercepted.set("eth_estimateGas", (next) => ((lastFinal = undefined), next()));
        return gas;
      });
      try {
        expect([await codeOf(send()), await codeOf(send())]).to.deep.equal(["batch-not-final", "batch-not-final"]);
      } finally {
        lastFinal = undefined;
        intercepted.clear();
      }
      if (fate === "a reorganisation mines it") {
        const block = await chain("eth_getBlockByNumber", "latest", true);
        const { to, input: data } = (block as { transactions: [{ to: string; input: string }] }).transactions[0];
        await chain("evm_revert", snapshot);
        await mesh.registrar.sendTransaction({ to, data });
        await takeIndexes();
      }
      const { devices } = await send();
      expect(await indexesOf(fate)).to.deep.equal([devices[0]!.index]);
    });
  }

  it("keeps a batch that the ledger refuses without a rival until that block is final", async () => {
    const send = () => once(session, idOf("refused"), "add", requestOf("refused"));
    const refuse = () => Promise.reject(Object.assign(new Error("execution reverted"), { code: 3, data: "0x" }));
    const open = async () => (await openInventory(session.folder)).batches.filter(({ facts }) => !facts.registered);
    async function sendAndRefuse(): Promise<void> {
      lastFinal = await chain("eth_blockNumber");
      interrupt(() => chain("evm_mine"));
      expect(await codeOf(send())).to.equal("outcome-unknown");
      intercepted.set("eth_estimateGas", () => {
        // A second transaction is a fault, which must not wait for finality.
        intercepted.set("eth_estimateGas", (next) => ((lastFinal = undefined), next()));
        return refuse();
      });
      expect(await codeOf(send())).to.equal("batch-not-final");
    }
    try {
      await sendAndRefuse();
      // The first refusal's block is final now, but says nothing about the transaction that is sent after it.
      await sendAndRefuse();
    } finally {
      lastFinal = undefined;
      intercepted.clear();
    }
    const [kept] = await open();
    expect(kept?.facts.lineFleet).to.equal(fleet);
    intercepted.set("eth_estimateGas", refuse);
    const { devices } = await send();
    expect((await openInventory(session.folder)).batches.map(({ name }) => name)).not.to.include(kept?.name);
    expect(await indexesOf("refused")).to.deep.equal([devices[0]!.index]);
  });

  it("does not let a repeated hold undo a later release, whether the first had its answer or not", async () => {
    const send = (device: string) => once(session, idOf(device), "hold", { devices: [device] });
    const first = await send("A-4");
    interrupt((mine) => mine());
    expect(await codeOf(send("A-5"))).to.equal("outcome-unknown");
    expect((await release(session, { devices: ["A-4", "A-5"] })).released).to.deep.equal([260, 261]);
    expect(await send("A-4")).to.deep.equal(first);
    const continued = await send("A-5");
    expect(continued).to.deep.include({ held: [261], already: [], transactions: [] });
    expect(continued.warnings.join()).to.include("released after this request began");
    expect([await isHeld(260), await isHeld(261)]).to.deep.equal([false, false]);
  });

  it("completes a hold that was not mined, and does not let a repeated release undo a later hold", async () => {
    const send = (name: "hold" | "release") => once(session, idOf(name), name, { devices: ["A-6"] });
    interrupt(async () => undefined);
    expect(await codeOf(send("hold"))).to.equal("outcome-unknown");
    expect(await send("hold")).to.deep.include({ held: [262], warnings: [] });
    interrupt((mine) => mine());
    expect(await codeOf(send("release"))).to.equal("outcome-unknown");
    await hold(session, { devices: [262] });
    await send("release");
    expect(await isHeld(262)).to.equal(true);
  });

  it("does not take another request's batch for that of an interrupted provisioning", async () => {
    const request = { batch: "own", scope: "grp:city", firstBoot: "agent", devices: [{}] } as const;
    await provision(session, request);
    for (const _ of [1, 2])
      expect(await codeOf(once(session, idOf("own"), "provision", request))).to.equal("batch-exists");
    expect(await codeOf(once(session, idOf("own"), "register", { batch: "own" }))).to.equal("idempotency-key-reused");
  });

  it("completes its open requests before the session closes", async () => {
    const added = once(session, idOf("last"), "add", requestOf("Z-0"));
    await session.close();
    expect((await added).devices).to.have.length(1);
    expect(await codeOf(add(session, requestOf("Z-1")))).to.equal("session-closed");
  });
});
