/** Attested devices in the explorer: policies and batches from a chain in this process, records from a member's side port. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { expect } from "chai";

import { absenceNotice } from "../../src/attestation/core/absence-notice.js";
import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { TPM2 } from "../../src/attestation/evidence/kinds/tpm2.js";
import { encodePolicy, policyDigest } from "../../src/attestation/evidence/policy.js";
import { AttestationReader } from "../../src/explorer/attestation-reader.js";
import { attestationOf } from "../../src/explorer/views/attestation/server.js";
import { StagedMesh, openStage } from "./staged.js";
import { Database } from "../../src/explorer/database.js";
import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { Page } from "../../src/explorer/lines.js";
import { type BatchRow, TABLES, addRecords, nextUnread } from "../../src/explorer/views/attestation/table.js";
import type {
  AttestationTotals,
  BatchLine,
  FleetPolicyLine,
  RecordLine,
} from "../../src/explorer/views/attestation/view.js";
import type { DeviceDetail } from "../../src/explorer/views/fleets/view.js";
import type { RevocationSummary } from "../../src/explorer/views/revocation/view.js";
import type { HttpListener } from "../../src/base/net/http-listener.js";
import { startSideServer } from "../../src/base/net/side-server.js";
import { DeadlineTable } from "../../src/attestation/core/attestation-deadlines.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { enforce, logDeadlines } from "../contracts/attestation-log-fixture.js";
import { BATCH } from "../contracts/shard-map-fixture.js";
import { eventually } from "../e2e/waiting.js";
import { Proxy } from "../ledger/support/proxy.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { LogWorld } from "../attestation/node/log-world.js";
import { getFrom, untilIndexed } from "./api.js";
import {
  DESK,
  PHONE,
  accessProblems,
  drawn,
  openPage,
  overflow,
  picture,
  settled,
  skipWithoutBrowser,
  startBrowser,
  until,
} from "./browser.js";

const POLICY = encodePolicy({
  maximumAge: 86_400,
  kinds: [
    {
      kind: SOFTWARE.number,
      measurements: [{ name: "kernel", values: [new Uint8Array(32)] }],
      versions: [],
      statuses: [],
      acceptsDebug: false,
    },
  ],
});
const SEATS = [1, 2, 3];

describe("the explorer's attested devices", () => {
  let world: LogWorld;
  let side: HttpListener;
  let proxy: Proxy;
  let explorer: RunningExplorer;
  /** Seconds since the last block that members have read. */
  let later = 0;
  const get = <T>(path: string): Promise<T> => getFrom<T>(explorer, path);
  const items = async <T>(path: string): Promise<readonly T[]> => (await get<Page<T>>(path)).items;

  before(async () => {
    world = await LogWorld.open();
    const { keeper } = world.member(1);
    side = await startSideServer({
      port: 0,
      metrics: createMetrics(false),
      health: () => ({ ok: true }),
      attestations: (batch) => keeper.content(batch).catch(() => undefined),
    });
    await world.log.connect(world.mesh.registrar).changePolicy(1, POLICY);
    proxy = await new Proxy(world.url).start();
    explorer = await startExplorer({
      rpc: proxy.url,
      anchor: await world.mesh.anchor.getAddress(),
      attestationLog: world.address,
      chainId: 31337n,
      firstBlock: 1,
      port: 0,
      pollMs: 30,
      now: () => world.now + later,
      metrics: [`http://127.0.0.1:${side.port}/metrics`],
    });
  });
  after(async () => {
    await explorer?.close();
    await proxy?.stop();
    await side?.close();
    await world?.close();
    await removeScratchFolders();
  });

  /** Waits until the records of all batches are in the index. */
  async function untilKnown(batches: number): Promise<AttestationTotals> {
    await untilIndexed(explorer, world.mesh.on.ethers.provider);
    return eventually(`the records of ${batches} batches are known`, async () => {
      const totals = await get<AttestationTotals>("/attestation");
      return totals.batches === batches && totals.unread === 0 ? totals : undefined;
    });
  }

  it("shows who is attested since when and under which policy, and why one fails", async () => {
    const policy = policyDigest(POLICY);
    const first = await world.attest(SEATS, { index: 7, policy, kind: SOFTWARE.number });
    await world.attest(SEATS, { index: 8, kind: TPM2.number });
    await world.interval();
    const since = world.issuedOf(first);
    await world.attest(SEATS, { index: 7, policy, kind: SOFTWARE.number });
    await world.attest(SEATS, { index: 8, kind: TPM2.number, reason: 4, detail: "pcr0" });
    await world.interval();
    expect(await untilKnown(2)).to.include({ attested: 1, failed: 1, expired: 0 });

    const devices = await items<RecordLine>("/attestation/devices");
    expect(devices.map(({ device, state }) => [device, state]).toSorted()).to.deep.equal([
      [7, "attested"],
      [8, "failed"],
    ]);
    const [seven] = await items<RecordLine>("/attestation/devices?q=7");
    expect(seven).to.include({ device: 7, fleetId: 1, since, isOfFleet: true, evidence: "software", batch: 2 });
    const [failed] = await items<RecordLine>("/attestation/failed");
    expect(failed).to.include({ device: 8, isOfFleet: false });
    expect(failed?.verdict).to.equal("The measurement pcr0 does not have an approved value");
    expect(failed?.since).to.be.above(since);
    expect((await items<RecordLine>("/attestation/devices/8")).map(({ state }) => state)).to.deep.equal([
      "failed",
      "attested",
    ]);
    expect(await items<RecordLine>("/attestation/devices?fleet=2")).to.deep.equal([]);
    const [set] = await items<FleetPolicyLine>("/attestation/policies");
    expect(set).to.include({ fleetId: 1, version: 1, maximumAge: 86_400, devices: 300, attested: 1 });
    expect(set?.evidence).to.deep.equal(["software"]);
    expect((await items<BatchLine>("/attestation/batches")).map(({ number }) => number)).to.deep.equal([2, 1]);
    const own = await Promise.all([7, 8, 9].map((index) => get<DeviceDetail>(`/devices/${index}`)));
    expect(own.map(({ attestation }) => attestation?.state)).to.deep.equal(["attested", "failed", "missing"]);
    expect(own[1]?.attestation?.record).to.deep.equal(failed);
  });

  it("a device counts as attested only while no later batch is unread", async () => {
    const { context, database, close } = await openStage(new StagedMesh().found(1_700_000_000));
    try {
      database.exec("INSERT INTO attestationBatches VALUES (1, 1, 'root', 0, 1, 1, 'hash')");
      const record = await world.record({ index: 7, issued: Math.floor(world.now) - 30 });
      addRecords(database, nextUnread(database, 0) ?? expect.fail("no batch"), [record]);
      const state = (): string | undefined => attestationOf({ ...context, now: () => world.now }, 7, 1)?.state;
      expect(state()).to.equal("attested");
      database.exec("INSERT INTO attestationBatches VALUES (2, 1, 'later', 0, 2, 2, 'hash')");
      expect(state()).to.equal("unknown");
    } finally {
      close();
    }
  });

  it("lists the records of one batch by their times, whatever their order in it", async () => {
    const database = await Database.open(":memory:");
    try {
      database.exec(`${TABLES} INSERT INTO attestationBatches VALUES (1, 3, 'root', 0, 1, 1, 'hash')`);
      const times = [20, 0, 10].map((seconds) => Math.floor(world.now) - 30 + seconds);
      const payloads = await Promise.all(times.map((issued) => world.record({ index: 7, issued })));
      addRecords(database, nextUnread(database, 0) ?? expect.fail("no batch"), payloads);
      const rows = database.all<{ issued: number }>("SELECT issued FROM attestationRecords ORDER BY id");
      expect(rows.map(({ issued }) => issued)).to.deep.equal(times.toSorted());
    } finally {
      database.close();
    }
  });

  it("has pages without problems of accessibility, on large and small screens", async function () {
    skipWithoutBrowser(this);
    const browser = await startBrowser();
    try {
      const { page, complaints } = await openPage(await browser.newContext(), explorer.url);
      const problems: string[] = [];
      for (const [name, path] of Object.entries({ attestation: "/attestation", "attested-device": "/attestation/8" })) {
        await page.goto(`${explorer.url}${path}`);
        await settled(page);
        await until(page, "/pcr0/.test(document.querySelector('main').innerText)");
        expect(await page.locator("main").innerText()).not.to.contain("No device has attested yet");
        for (const size of [PHONE, DESK]) {
          await page.setViewportSize(size);
          await drawn(page);
          await picture(page, `${name}-${size.width}`);
          problems.push(...(await accessProblems(page)).map((problem) => `${path} ${size.width}: ${problem}`));
          if ((await overflow(page)) > 0) problems.push(`${path} ${size.width}: is wider than the window`);
        }
      }
      await page.goto(`${explorer.url}/devices/8`);
      await until(page, "/pcr0/.test(document.querySelector('main').innerText)");
      await picture(page, "device-failed-attestation");
      expect(await page.locator("main .answer .badge.good").count()).to.equal(0);
      expect([...problems, ...complaints]).to.deep.equal([]);
    } finally {
      await browser.close();
    }
  });

  it("shows records that have expired, and forgets what a reorganisation removes", async () => {
    const { networkHelpers } = world.mesh.on;
    const snapshot = await networkHelpers.takeSnapshot();
    await world.attest(SEATS, { index: 8, kind: TPM2.number });
    await world.interval();
    expect(await untilKnown(3)).to.include({ attested: 2, failed: 0 });
    await snapshot.restore();
    // More blocks than before.
    await networkHelpers.mine(20);
    later = 31 * 86_400;
    expect(await untilKnown(2)).to.include({ attested: 0, failed: 1, expired: 1 });
  });

  it("lists a device while its attestation or its registrar holds it", async () => {
    const { mesh, log } = world;
    const own = mesh.revocations.connect(mesh.registrar);
    const state = async (): Promise<readonly unknown[]> => {
      await untilIndexed(explorer, mesh.on.ethers.provider);
      return [(await get<DeviceDetail>("/devices/9")).held, (await get<RevocationSummary>("/revocation")).held];
    };
    const heartbeat = { index: 9, fleetId: 1, term: 1 };
    const enforced = async (issued: number, deadline: number): Promise<void> => {
      const table = new DeadlineTable().after([{ ...heartbeat, issued, deadline }]);
      await logDeadlines(mesh, log, table);
      await enforce(mesh, log, table);
    };
    await enforced(1, 1);
    await own.release(BATCH, [0], [1n << 9n]);
    expect(await state()).to.deep.equal([true, 1]);
    await own.hold(BATCH, [0], [1n << 9n]);
    await enforced(2, 2 ** 32 - 1);
    expect(await state()).to.deep.equal([true, 1]);
    await own.release(BATCH, [0], [1n << 9n]);
    expect(await state()).to.deep.equal([false, 0]);
  });
});

describe("a notice of absence in the explorer", () => {
  it("does not count as a device's record", async () => {
    const database = await Database.open(":memory:");
    database.exec(TABLES);
    database.run("INSERT INTO attestationBatches VALUES (1, 1, '0x11', 0, 1, 1, '')");
    addRecords(database, nextUnread(database, 0) as BatchRow, [absenceNotice(7, 1)]);
    expect([database.all("SELECT * FROM attestationRecords"), nextUnread(database, 0)]).to.deep.equal([[], undefined]);
    database.close();
  });
});

describe("records of attestation batches that validators have deleted", () => {
  it("are requested less and less often", async () => {
    const times: number[] = [];
    const server = createServer((_, response) => {
      times.push(performance.now());
      response.writeHead(404).end();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const database = await Database.open(":memory:");
    database.exec(TABLES);
    database.run("INSERT INTO attestationBatches VALUES (1, 1, ?, 0, 1, 1, '')", `0x${"11".repeat(32)}`);
    const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`];
    const reader = new AttestationReader({ database, urls, isPresent: () => true, everyMs: 10 });
    const ended = reader.run();
    try {
      await eventually("there are six requests", async () => (times.length >= 6 ? true : undefined));
      expect((times[5] ?? 0) - (times[0] ?? 0)).to.be.at.least(10 + 20 + 40 + 80 + 160);
    } finally {
      reader.close();
      await ended;
      database.close();
      server.closeAllConnections();
      server.close();
    }
  });
});
