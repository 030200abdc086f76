/** `life.ts FOLDER` takes devices through their lives on the matrix's mesh, and checks the audit record and the warning of clones. */
import { spawn } from "node:child_process";
import { cp, readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { freePorts } from "../../../src/base/net/free-ports.js";
import type { DeviceReport } from "../../../src/fleet/answers/answers.js";
import { authorOf } from "../../../src/registrar/audit/orders.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { AgentDevice } from "../../matrix/agent-device.js";
import { checkAudit } from "../../matrix/audit-check.js";
import type { Setup } from "../../matrix/choices.js";
import type { Device } from "../../matrix/device.js";
import { EVENTS } from "../../matrix/events.js";
import { prepareMachine } from "../../matrix/machine.js";
import { Mesh } from "../../matrix/mesh.js";
import { saveTime } from "../../matrix/savings.js";
import { AcmeDevice, EstDevice } from "../../matrix/stock-devices.js";
import { TYPESCRIPT } from "../../tools.js";
import { folderAt } from "./world.js";

const PROGRAM = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));
const [folder = ""] = process.argv.slice(2);
prepareMachine(folder);
await saveTime();
const mesh = new Mesh(folder);
await mesh.found();

const setupOf = (enrolment: Setup["enrolment"], issuer: Setup["issuer"] = "ed25519"): Setup =>
  ({ key: "P-256 key", enrolment, issuer, lifetime: "1d", part: "TLS" }) as const;
const copied = new AgentDevice(mesh, setupOf("pre-shared key"), "copied");
const honest = new AgentDevice(mesh, setupOf("first boot", "p256"), "honest");
const leaked = new EstDevice(mesh, setupOf("EST code"), "leaked");
const server = new AcmeDevice(mesh, setupOf("ACME"), "server");
const devices = [copied, honest, leaked, server];
for (const device of devices) await device.register();
await mesh.settle();
for (const device of devices) await device.configure().then(() => device.enrol());
console.log("enrolled");

const cloneOf = async (device: Device) =>
  (await device.byRegistrar<DeviceReport>(`fleet show index:${device.index}`)).clone;

await cp(copied.path("agent"), mesh.path("copy"), { recursive: true, filter: (path) => !/\/lock\./.test(path) });
// The holder of the first key stays, while another gets a new code.
const second = Object.assign(new EstDevice(mesh, leaked.setup, "leaked"), {
  fleet: leaked.fleet,
  index: leaked.index,
  path: (...names: string[]) => mesh.path("second", ...names),
});
await cp(leaked.path(), second.path(), { recursive: true });
await (second as unknown as { makeKey(file: string): Promise<unknown> }).makeKey("tls/tls.key");
await second.enrol();
for (const options of [" --new-key ed25519", ""]) {
  await mesh.untilNextSecond();
  for (const party of ["copied/agent", "copy"]) await mesh.as(party, `device renew${options}`);
  for (let i = 0; i < 2; i++) await honest.run("device renew --new-key p256");
  for (const holder of [leaked, second]) await holder.renew();
}
expect((await cloneOf(copied))?.remedy).to.contain("fleet replace");
expect((await cloneOf(leaked))?.keys).to.have.length(2);
expect(await cloneOf(honest)).to.equal(undefined);
console.log("cloned");

await EVENTS.rotation.happen({ mesh } as never);
await mesh.until("the list has both clones", async () => {
  const listed = await mesh.as<{ devices: { index: number }[] }>("registrar", "fleet devices --cloned");
  return listed.devices.map(({ index }) => index).join() === [copied.index, leaked.index].join();
});
await mesh.as("registrar", "fleet metrics --out", mesh.path("metrics.prom"));
expect(await readFile(mesh.path("metrics.prom"), "utf8")).to.contain(`cloned_devices_count{fleet="${copied.fleet}"} 1`);
console.log("rotated");

for (const change of [" --hold", " --release", ""])
  await mesh.as("registrar", `revoke --yes${change} --device index:${copied.index}`);
await honest.look();
await honest.run("device revoke --yes --reason superseded");
await mesh.decide("mesh revoke", `--device ${leaked.index}`);
expect(await cloneOf(copied), "after its revocation").to.equal(undefined);
const changesOf = async (device: Device) =>
  (await checkAudit(device)).flatMap(({ type, orderedBy }) => (type === "issuance" ? [] : `${type} by ${orderedBy}`));
expect(await changesOf(copied)).to.deep.equal(
  ["hold", "release", "revocation"].map((type) => `${type} by ${authorOf()}`),
);
expect(await changesOf(honest)).to.deep.equal(["revocation by device"]);
expect(await changesOf(leaked)).to.deep.equal(["revocation by operators"]);
expect(await changesOf(server)).to.deep.equal([]);

const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
const daemon = spawn(process.execPath, [
  ...TYPESCRIPT,
  PROGRAM,
  "fleet",
  "run",
  `--data=${mesh.path("registrar")}`,
  `--listen=${listen}`,
  "--audit-retention=30d",
]);
try {
  await mesh.until("the daemon has collected all fleets", async () => {
    const metrics = await fetch(`http://${listen}/metrics`).then((answer) => answer.text(), String);
    return metrics.match(/^swarmkeep_fleet_audit_timestamp_seconds/gm)?.length === devices.length;
  });
  await checkAudit(server);
} finally {
  daemon.kill("SIGKILL");
}
expect(await AuditStore.use(folderAt(mesh.path("registrar")), (store) => store.retention)).to.equal(30 * 86_400);
console.log("audited");
process.exit();
