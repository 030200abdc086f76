/** Reports of health while one of their sources fails. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer } from "node:net";
import { mock } from "node:test";
import { promisify } from "node:util";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { takeLock } from "../../src/base/runtime/lock.js";
import { serveNodeState } from "../../src/commands/chain.js";
import { nodeFindings } from "../../src/commands/doctor/ledger-checks.js";
import { checkRole } from "../../src/commands/doctor/role-checks.js";
import type { RegistrarDaemon } from "../../src/commands/fleet/daemon-task.js";
import { metricsTask } from "../../src/commands/fleet/metrics.js";
import { deadlineStatus } from "../../src/commands/mesh/deadlines.js";
import { leftOutStatus } from "../../src/commands/mesh/left-out.js";
import { expectChecked } from "../../src/commands/mesh/status.js";
import type { MeshLedger } from "../../src/committee/client/ledger.js";
import { expectVotes } from "../../src/committee/core/margin.js";
import { FleetMetrics } from "../../src/fleet/answers/fleet-metrics.js";
import { LedgerError } from "../../src/ledger/errors.js";
import type { MeshStatus } from "../../src/operator/mesh/mesh-status.js";
import { provision } from "../../src/registrar/operations/provision.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOfCall } from "../errors.js";
import { openWorld } from "../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../savings.js";
import { json } from "./folders/roles.js";

const healthAt = async (port: number | undefined): Promise<number> =>
  (await fetch(`http://127.0.0.1:${port}/health`)).status;

describe("reports of health while a source fails", () => {
  withoutDiskSynchronisation();
  afterEach(() => mock.restoreAll());
  after(removeScratchFolders);

  it("a ledger node is healthy only while it serves JSON-RPC", async () => {
    const [port, rpcPort = 0] = await freePorts(2);
    const side = await serveNodeState(`127.0.0.1:${port}`, await scratchFolder(), rpcPort);
    const rpc = createServer((socket) => socket.destroy());
    try {
      expect(await healthAt(port)).to.equal(503);
      await once(rpc.listen(rpcPort, "127.0.0.1"), "listening");
      expect(await healthAt(port)).to.equal(200);
      await once(rpc.close(), "close");
      expect(await healthAt(port)).to.equal(503);
    } finally {
      rpc.close();
      await side.close();
    }
  });

  it("a registrar is not healthy while it cannot check its channel keys", async () => {
    const world = await openWorld();
    try {
      const { registrar } = world.session;
      const gauges = new FleetMetrics();
      const read = mock.method(gauges, "read", async () => undefined);
      mock.method(process.stderr, "write", () => true);
      const statusOfReading = async (): Promise<number | undefined> => {
        const [[port], stopping] = [await freePorts(1), new AbortController()];
        let status: number | undefined;
        const sleep = async (): Promise<void> => void (status = await healthAt(port).finally(() => stopping.abort()));
        const daemon = { context: { globals: {}, print() {} }, registrar, gauges, signal: stopping.signal };
        await metricsTask(`127.0.0.1:${port}`, 300, { ...systemClock, sleep })(daemon as unknown as RegistrarDaemon);
        return status;
      };
      expect(await statusOfReading()).to.equal(200);
      await provision(world.session, { batch: "meters", scope: "grp:city", preSharedKeys: 1 });
      await rm(registrar.folder.file("batches", "meters", "devices.bin"));
      expect([await statusOfReading(), read.mock.callCount()]).to.deep.equal([503, 2]);
    } finally {
      await world.close();
    }
  });

  it("the checks of a consortium's ledger fail if they see too few votes, even without a halt", () => {
    for (const [voting, level] of [
      [0, "problem"],
      [2, "problem"],
      [3, "warning"],
    ] as const) {
      const ledgerNodes = { total: 4, needed: 3, voting, isHalted: false, missing: [] };
      expect(nodeFindings({ ledgerNodes, mayFail: voting - 3 })[0]?.level).to.equal(level);
      if (level === "problem") expect(codeOfCall(() => expectVotes(ledgerNodes))).to.equal("ledger-halted");
      else expectVotes(ledgerNodes);
    }
  });

  it("mesh status --check fails if the deadlines or the root's certificates cannot be read", async () => {
    const get = (): never => {
      throw new LedgerError("timeout", "the ledger does not answer", {});
    };
    const ledger = new Proxy({}, { get }) as MeshLedger;
    const signing = { signing: { canSign: true }, members: [] as unknown } as MeshStatus;
    expectChecked(signing, [{}]);
    for (const part of [await deadlineStatus(ledger, []), await leftOutStatus(ledger)]) {
      expect(part.lines.join()).to.contain("unknown");
      expect(codeOfCall(() => expectChecked(signing, [part]))).to.equal("timeout");
    }
  });

  for (const hasSidePort of [true, false]) {
    it(`doctor reports a running validator that does not answer, ${hasSidePort ? "with" : "without"} a side port`, async () => {
      const [path, [port, sidePort]] = [await scratchFolder(), await freePorts(2)];
      const init = `validator init --fast-keystore --operator o --scope geo:eu --listen 127.0.0.1:${port} --endpoint 127.0.0.1:${port}`;
      await json([...init.split(" "), "--side-port", String(hasSidePort ? sidePort : 0), "--data", path]);
      const lock = await takeLock(path);
      const findings = await checkRole({ path, role: "validator", entries: [] }).finally(() => lock.release());
      expect(findings.at(-1)).to.include({ check: "process", level: "problem" });
      expect(findings.at(-1)?.message).to.contain(String(hasSidePort ? sidePort : port));
    });
  }

  it("the script for mosquitto's trust anchors refuses to run without scopes", async () => {
    const ran = promisify(execFile)("sh", ["examples/mosquitto-ca.sh", "ca.crt", "copy.crt"]);
    const { code, stderr } = (await ran.catch((error: unknown) => error)) as { code?: number; stderr: string };
    expect(`${code} ${stderr}`).to.match(/^1 name the admitted scopes/);
  });
});
