/** Scenario: from a factory's spreadsheet to the answers about its devices, across a rotation and a killed validator. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";
import { parse } from "csv-parse/sync";

import { setAppraisalPolicy } from "../../src/attestation/client/attestation-log.js";
import { TPM2 } from "../../src/attestation/evidence/kinds/tpm2.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { encodePolicy } from "../../src/attestation/evidence/policy.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { shellWord } from "../../src/base/statements/shell.js";
import type { DeviceReport, DeviceStatus, FleetSummary } from "../../src/fleet/answers/answers.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import type { Certificate } from "../../src/ca/core/certificate.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { bootEvents, claimsAfter } from "../attestation/evidence/made-boot.js";
import { codeOf } from "../errors.js";
import { run, withTool } from "../tools.js";
import { type Device, SCOPE, openFrom, untilRead } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { type Command, command, guarded, succeed } from "./processes.js";
import { MAIN } from "../cli/command-line.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** Seconds. No wait of the scenario reaches three quarters of it, after which a device is overdue. */
const LIFETIME = 2_400;
const FORMULA = '=HYPERLINK("http://example.com","x")';
/** Indexes, which are the rows of the list. */
const [PADDED, FAITHFUL, SILENT, STOLEN] = [5, 17, 18, 19];

const serialOf = (row: number): string => (row === PADDED ? "002" : `SN-0${400 + row}`);
const macOf = (row: number): string => `02-00-5E-00-00-${row.toString(16).padStart(2, "0").toUpperCase()}`;

/** As Excel saves it in Germany. */
function spreadsheet(): string {
  const rows = Array.from({ length: 200 }, (_, row) => {
    const name = row === SILENT ? FORMULA : `Lampe ${row}; Süd`;
    return [serialOf(row), macOf(row), `"${name.replaceAll('"', '""')}"`, row < 50 ? "Köln" : "Berlin"].join(";");
  });
  return `\ufeff${["Serial number;MAC address;Name;Site", ...rows].join("\r\n")}\r\n`;
}

describe("a fleet from a spreadsheet", () => {
  let mesh: ScenarioMesh;
  let follower: Command;
  let followed = "";
  const devices = new Map<number, Device>();
  const certificates = new Map<number, Certificate>();
  let renewed: Certificate;
  tellLogsOnFailure(() => mesh);

  const folder = (): string => join(mesh.folder, "registrar");
  const withFolder = (words: readonly string[]): string[] => [`--data=${folder()}`, ...words];
  const said = (...words: string[]): Promise<string> => succeed(withFolder(words));
  const json = async <T>(...words: string[]): Promise<T> => JSON.parse(await said("--json", ...words)) as T;
  const show = (text: string): Promise<DeviceReport> => json("fleet", "show", text);
  const listed = async (...filter: string[]): Promise<number[]> =>
    (await json<{ devices: DeviceStatus[] }>("fleet", "devices", ...filter)).devices.map(({ index }) => index);
  const agentOf = (index: number): Device["agent"] => (devices.get(index) as Device).agent;
  const certificateOf = (index: number): string => bytesToHex((certificates.get(index) as Certificate).serial);
  const untilAllRead = async (): Promise<void> => untilRead(mesh, await mesh.ledger.endpoint.newestBlock());

  before("200 devices are registered, and three enrol", async () => {
    mesh = await ScenarioMesh.found({ validators: 4, parameters: { ...ON_DEMAND, ...RARE_HEADS }, skipsWaits: true });
    await (await createRegistrarFolder(folder(), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(join(folder(), "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    const list = join(mesh.folder, "lamps.csv");
    await writeFile(list, spreadsheet());
    await said(
      "fleet",
      "provision",
      "lamps",
      "--inventory",
      list,
      "--join=identity-key",
      `--scope=${SCOPE}`,
      `--lifetime=${LIFETIME}`,
    );
    await said("fleet", "register", "lamps", "--quota=32", "--allow-csr");
    await untilAllRead();

    follower = command(withFolder(["fleet", "follow", "--fleet=1", "--since=0"]));
    follower.child.stdout?.on("data", (text: string) => (followed += text));
    const batch = await openBatchFolder(join(folder(), "batches", "lamps"));
    for (const index of [FAITHFUL, SILENT, STOLEN]) {
      devices.set(index, await openFrom({ mesh, batch, fleetId: 1, receipt: undefined, keysGiven: 0 }, index));
      certificates.set(index, await eventually(`device ${index} enrols`, () => agentOf(index).enrol()));
    }
  });

  before("one is revoked by its MAC address, and then refused", async () => {
    const { stderr, code } = await command(
      withFolder(["revoke", "--device", "0200.5e00.0013", "--reason=keyCompromise"]),
    ).ended;
    expect(code, stderr).to.equal(0);
    expect(stderr).to.contain("device 19 (SN-0419, 02:00:5e:00:00:13, Lampe 19; Süd)");
    await untilAllRead();
    expect(await codeOf(agentOf(STOLEN).renew())).to.equal("revoked");
  });

  before("the committee rotates, time passes, a validator dies, and one device renews", async () => {
    await rotate(mesh);
    const { groupKeys } = mesh.ledger.contracts;
    await eventually("the probation ends", async () => ((await groupKeys.inProbation()) ? undefined : true), 240);
    await mesh.skipPast((certificates.get(SILENT) as Certificate).notBefore + 0.75 * LIFETIME + 60);
    await mesh.untilNewHead(mesh.validator(2));
    await mesh.validator(1).kill();
    renewed = await eventually("the device renews", () => agentOf(FAITHFUL).renew(), 240);
  });

  after(async () => {
    follower?.child.kill();
    await Promise.all([...devices.values()].map(({ agent }) => agent.close()));
    await mesh?.close();
  });

  it("shows a device by its serial number, with the certificates from before and after", async () => {
    const { stdout, stderr } = await command(withFolder(["fleet", "show", "SN-0417"])).ended;
    expect(stdout).to.match(/^state +active/m);
    expect(stdout).to.match(/^inventory +Site: Köln$/m);
    expect(stdout).to.contain(bytesToHex(renewed.serial));
    expect(stderr.toLowerCase()).to.contain(`without the validator ${mesh.validator(1).place.account.toLowerCase()}`);

    const report = await show(certificateOf(FAITHFUL).toUpperCase());
    expect(report).to.deep.include({ serialNumber: "SN-0417", revocation: null, lastRenewal: renewed.notBefore });
    expect(report.certificates.map(({ serial, expires }) => [serial, expires])).to.include.deep.members(
      [renewed, certificates.get(FAITHFUL) as Certificate].map(({ serial, expires }) => [bytesToHex(serial), expires]),
    );
    expect(report.attestation.state).to.equal("not-required");
    expect(await show("002")).to.include({ index: PADDED, state: "never-enrolled" });
  });

  it("says why a device gets no certificate, and what helps", async () => {
    const { state, revocation, lastRefusal } = await show("lampe 19; süd");
    expect([state, revocation?.reason, lastRefusal?.code]).to.deep.equal(["revoked", "keyCompromise", "revoked"]);
    expect(lastRefusal?.remedy).to.contain("A revocation is permanent");
    expect(lastRefusal?.isProven).to.equal(true);
  });

  it("lists the devices that stopped renewing, and those that never came", async () => {
    expect(await listed("--overdue")).to.deep.equal([SILENT]);
    expect(await listed("--never-enrolled")).to.have.length(197);
    expect(await listed("--never-enrolled", "--where", "site=köln")).to.have.length(47);
    const { fleets } = await json<{ fleets: FleetSummary[] }>("fleet", "list");
    expect(fleets.map((fleet) => [fleet.devices, fleet.states.active, fleet.states.revoked])).to.deep.equal([
      [200, 1, 1],
    ]);

    const rows = parse(await said("fleet", "devices", "--format=csv"), { columns: true }) as Record<string, string>[];
    expect(rows.map((row) => row["serial number"])).to.deep.equal(rows.map((_, row) => serialOf(row)));
    expect(rows).to.have.length(200);
    expect(rows[SILENT]).to.include({ name: `'${FORMULA}`, certificate: certificateOf(SILENT), Site: "Köln" });
  });

  it("serves both numbers as metrics", async () => {
    const [port] = await freePorts(1);
    const server = command(withFolder(["fleet", "metrics", `--listen=127.0.0.1:${port}`, "--interval=2s"]));
    try {
      const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${port}${path}`);
      await eventually("the devices are counted", async () => ((await get("/health")).ok ? true : undefined));
      const text = await (await get("/metrics")).text();
      expect(text).to.contain('swarmkeep_fleet_overdue_devices_count{fleet="1"} 1\n');
      expect(text).to.contain('swarmkeep_fleet_never_enrolled_devices_count{fleet="1"} 197\n');
    } finally {
      server.child.kill();
    }
    expect((await server.ended).code).to.equal(0);
  });

  withTool("promtool", "Prometheus", () => {
    it("prints metrics that Prometheus accepts", async () => {
      const text = await said("fleet", "metrics");
      expect(text).to.contain('swarmkeep_fleet_devices_count{fleet="1"} 200');
      const { code, stderr } = await run("promtool", ["check", "metrics"], `${text}\n`, 120);
      expect(code, stderr).to.equal(0);
    });
  });

  it("has streamed each certificate once, and the refusal", async () => {
    type Line = { type: string; serial?: string; code?: string; serialNumber: string };
    const linesOf = (text: string): Line[] => (text.match(/.+\n/g) ?? []).map((line) => JSON.parse(line) as Line);
    const serialsOf = (text: string): string[] => linesOf(text).flatMap(({ serial }) => serial ?? []);
    const wanted = [...certificates.values(), renewed].map(({ serial }) => bytesToHex(serial));
    const isRefusal = ({ code, serialNumber }: Line): boolean => code === "revoked" && serialNumber === "SN-0419";
    await eventually("the stream has all", async () =>
      wanted.every((serial) => serialsOf(followed).includes(serial)) && linesOf(followed).some(isRefusal)
        ? true
        : undefined,
    );
    expect(new Set(serialsOf(followed)).size).to.equal(serialsOf(followed).length);
    expect(serialsOf(`${await said("fleet", "follow", "--fleet=1", "--once")}\n`)).to.include.members(wanted);
  });

  it("takes names in the registrar's other commands, and shows their shards and policies", async () => {
    expect(await json("fleet", "code", "lamps", "--device", macOf(30))).to.include({ device: 30 });
    expect(await json("fleet", "acme", "lamps", "--device", "SN-0431")).to.include({ device: 31 });
    expect(await said("fleet", "export", "lamps", "--device", "002")).to.contain(join("devices", "5", "provisioning"));
    await said("shards", "init");
    await said(
      "shards",
      "generate",
      "--no-joint",
      "--fleet=1",
      "--shards=2",
      "--threshold=2",
      "--replicas=1",
      "--one-time-keys=1",
    );
    expect(await json("shards", "limit", "--device", "SN-0432")).to.include({ device: "32" });
    await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, 1, encodePolicy(policyFor(TPM2, claimsAfter(bootEvents()), 3_600))),
    );
    const { shards, attestation } = await show("SN-0417");
    expect(shards).to.include({ version: 1, state: "active", threshold: 2 });
    expect(attestation.state).to.equal("never-attested");
  });

  withTool("script", "a real terminal", () => {
    it("revokes nothing that is not confirmed at a terminal", async () => {
      const words = [process.execPath, MAIN, ...withFolder(["revoke", "--device", certificateOf(FAITHFUL)])];
      const env = { ...process.env, SWARMKEEP_PASSPHRASE: PASSPHRASE };
      const child = spawn("script", ["-qec", words.map(shellWord).join(" "), "/dev/null"], { env });
      guarded(child);
      const closed = once(child, "close");
      let shown = "";
      child.stdout.setEncoding("utf8").on("data", (text: string) => (shown += text));
      await eventually("it asks", async () => (shown.includes("[y/N]") ? true : undefined));
      child.stdin.write("n\r");
      await closed;
      expect(shown).to.contain("device 17 (SN-0417").and.contain("not-confirmed");
      expect(await mesh.ledger.contracts.revocations.isRevoked(FAITHFUL)).to.equal(false);
    });
  });
});
