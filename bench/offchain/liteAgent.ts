/** The size, memory, speed and traffic of swarmkeep-lite. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { encodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import { nextBundle } from "../../src/ca/core/next-bundle.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { loadChecks } from "../../src/device/open.js";
import { MAIN } from "../../src/local/daemon-process.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { agreedList } from "../../test/ca/node/revocation/agreed-list.js";
import { LARGE, twoCertificatesEach, yearLedger } from "../../test/ca/node/revocation/year-ledger.js";
import { eventually } from "../../test/e2e/waiting.js";
import { StepCa } from "../../test/fleet/former-ca/step-ca.js";
import type { OffchainFigure } from "../figure.js";
import { median, timeRatio } from "../ratio.js";
import { installAgent } from "./agents.js";
import { IN_NAMESPACE, openRelays } from "./counted-network.js";
import type { LiteMeterSettings } from "./lite-meter.js";
import { withMesh } from "./local-mesh.js";
import { type ProvisionedDevice, provisionFleet } from "./provisioned-devices.js";
import { fetched, peakMegabytes } from "./revoked-million.js";

const run = promisify(execFile);
const METER = fileURLToPath(new URL("lite-meter.js", import.meta.url));
/** Loaded from the sources, since it finds the checkout by its own path. */
const PROGRAMS = new URL("../../../scripts/tooling/packages/lite-programs.ts", import.meta.url).href;
const LIFETIME_SECONDS = 60;
const ENTRIES = 1_000;

/** Requests in a day with four members, by the library's mean pauses and with certificates of 24 hours. */
const DAILY = { [CA_PATH.time]: (3 * 24) / 11.4, [CA_PATH.bundle]: (2 * 24) / 22.8, [CA_PATH.certificate]: 24 / 14.8 };
const CHECKS = { withoutList: 24 / 4, withList: 24 / 2.89, ofServer: (24 * 60) / 3.9 };
/** A server fetches an unchanged list this often in a day. */
const UNCHANGED_LISTS = 24 / 5.82;

async function staticAgent(processor: "x86-64" | "mips"): Promise<string> {
  return ((await import(PROGRAMS)) as { staticAgent(processor: string): string }).staticAgent(processor);
}

async function provisioned(local: LocalMesh, count: number): Promise<readonly ProvisionedDevice[]> {
  const { devices, registrar } = await provisionFleet(local, count);
  await registrar.close();
  return devices;
}

/** Joins a device by its listed key. Returns the command that keeps it running. */
async function joined(local: LocalMesh, program: string, device?: ProvisionedDevice): Promise<string[]> {
  const { privateKey, provisioning: own } = device ?? ((await provisioned(local, 1))[0] as ProvisionedDevice);
  const bundle = await fetched(local, CA_PATH.bundle);
  const { generation, keys } = nextBundle(undefined, bundle, { ...own, now: "unknown" }, await loadChecks()).trust;
  const provisioning = { ...own, lifetimeSeconds: LIFETIME_SECONDS, groupKeys: { generation, keys } };
  const [token = "", key = "", data, out] = ["token", "key", "lite", "tls"].map((name) =>
    local.workspace.folder.file(name),
  );
  writeFileSync(
    token,
    encodeJoinToken({ serialNumber: "1", issued: Math.floor(Date.now() / 1000), code: null, provisioning }),
  );
  writeFileSync(key, privateKey.export({ format: "pem", type: "pkcs8" }));
  await eventually("it joins", () => run(program, ["join", "--token-file", token, "--key", key, `--data=${data}`]));
  return [program, "run", `--data=${data}`, `--out=${out}`, "--interval=2s"];
}

/** Returns the peak resident kilobytes of a daemon once its output shows a renewal. */
async function peakOf(child: ChildProcess, renewed: RegExp): Promise<number> {
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (output += String(text)));
  try {
    await eventually("it renews", async () => renewed.test(output) || Promise.reject(new Error(output)));
    return 1000 * (await peakMegabytes(child.pid as number));
  } finally {
    child.kill();
  }
}

async function peakOfStep(folder: string): Promise<number> {
  mkdirSync(folder);
  const ca = new StepCa(folder);
  await ca.initialise();
  await ca.start();
  try {
    writeFileSync(join(folder, "device.crt"), (await ca.issue("device")).cert);
    const words = ["ca", "renew", "--daemon", "--ca-url", ca.url, "--root=certs/root_ca.crt"];
    const env = { PATH: process.env["PATH"], HOME: folder };
    const step = spawn("step", [...words, "device.crt", "device"], { cwd: folder, env });
    // Its first line announces the next renewal, which this signal brings forward.
    step.stdout.once("data", () => step.kill("SIGHUP"));
    return await peakOf(step, /certificate renewed/);
  } finally {
    await ca.stop();
  }
}

async function resident(): Promise<Record<string, number>> {
  const built = await staticAgent("x86-64");
  const measure = async (local: LocalMesh): Promise<Record<string, number>> => {
    const [program = "", ...words] = await joined(local, built);
    const own = await peakOf(spawn(program, words), /tls\.crt[^]*tls\.crt/);
    const step = await peakOfStep(local.workspace.folder.file("step"));
    console.error(`swarmkeep-lite: ${own} kB, step: ${step} kB`);
    return { liteAgentResidentKilobytes: own, liteOverStepResident: own / step };
  };
  return withMesh({}, measure, 4);
}

/** Both agents have signed before, and neither is running. */
async function signing(): Promise<number> {
  const built = await staticAgent("x86-64");
  const measure = async (local: LocalMesh): Promise<number> => {
    const [small, device] = (await provisioned(local, 2)) as [ProvisionedDevice, ProvisionedDevice];
    const [, , data = ""] = await joined(local, built, small);
    const agent = await (await installAgent(local, device, "127.0.0.1"))();
    await eventually("it enrols", () => agent.enrol()).finally(() => agent.close());
    const { folder, passphrase } = local.workspace;
    writeFileSync(folder.file("reading"), '{"celsius":21.5}');
    const words = ["sign", folder.file("reading"), "--audience=telemetry"];
    const node = [MAIN, "message", ...words, `--data=${folder.file(`device-${device.provisioning.index}`)}`];
    const env = { ...process.env, SWARMKEEP_PASSPHRASE: passphrase };
    return timeRatio({
      measured: async () => void (await run(built, [...words, data])),
      unit: async () => void (await run(process.execPath, node, { env })),
      count: 1,
    });
  };
  return withMesh({}, measure, 4);
}

async function longList(folder: string): Promise<Uint8Array> {
  const [ledger, issued] = [await yearLedger(), await IssuedStore.open(folder)];
  await issued.certificates.store(twoCertificatesEach(ENTRIES / 2));
  ledger.flip("revoked", LARGE, ENTRIES / 2);
  return agreedList({ ...ledger, lists: ledger.newLists(), stores: [issued, issued, issued] }).finally(() =>
    issued.close(),
  );
}

async function wire(): Promise<Record<string, number>> {
  const built = await staticAgent("x86-64");
  const measure = async (local: LocalMesh): Promise<Record<string, number>> => {
    const [list = "", record = ""] = ["long.crl", "record"].map((name) => local.workspace.folder.file(name));
    mkdirSync(record);
    writeFileSync(list, await longList(record));
    const [command, { relays, close }] = [await joined(local, built), await openRelays(local)];
    const env = { ...process.env, LITE_METER: JSON.stringify({ command, relays, list } satisfies LiteMeterSettings) };
    const { stdout } = await run("unshare", [...IN_NAMESPACE, process.execPath, METER], { env }).finally(close);
    console.error(`a list of ${statSync(list).size} bytes; exchanges: ${stdout}`);
    const samples = JSON.parse(stdout) as Record<string, number[]>;
    const bytesOf = (route: string): number => median(samples[route] ?? []);
    const common = Object.entries(DAILY).reduce((sum, [route, times]) => sum + times * bytesOf(route), 0);
    const [proof, long = NaN] = [bytesOf(CA_PATH.drlProof), samples[CA_PATH.crl]?.[0]];
    return {
      liteWireMegabytesPerMonth: (30 * (common + CHECKS.withoutList * proof)) / 1e6,
      liteListWireMegabytesPerMonth: (30 * (common + CHECKS.withList * (proof + long))) / 1e6,
      liteServerWireMegabytesPerMonth: (30 * (common + CHECKS.ofServer * proof + UNCHANGED_LISTS * long)) / 1e6,
    };
  };
  return withMesh({}, measure, 4);
}

const size = async (): Promise<number> => statSync(await staticAgent("mips")).size / 1000;
const MONTH = "MB in 30 days of `swarmkeep-lite run";

export const liteAgent: readonly OffchainFigure[] = (
  [
    ["liteAgentKilobytes", "kB of the static and stripped program for MIPS", 600, size, "cmake"],
    ["liteAgentResidentKilobytes", "kB at the peak of `swarmkeep-lite run` on x86-64", 2_048, resident, "step"],
    ["liteOverStepResident", "of the peak of `step ca renew --daemon`", 0.06, resident, "step"],
    ["liteSignOverNode", "of the time of `swarmkeep message sign`, for one reading", undefined, signing, "cmake"],
    ["liteWireMegabytesPerMonth", `${MONTH} --no-crl\`, with headers of TCP and IP`, 1, wire, "cmake"],
    [
      "liteListWireMegabytesPerMonth",
      `${MONTH}\` on a client, with a list of 1,000 entries that changes between all checks, with these headers`,
      undefined,
      wire,
      "cmake",
    ],
    [
      "liteServerWireMegabytesPerMonth",
      `${MONTH}\` on a server, with an unchanged list of 1,000 entries, with these headers`,
      undefined,
      wire,
      "cmake",
    ],
  ] as const
).map(([operation, unit, goal, measure, requires]) => {
  return { operation, unit, goal, measure, requires, best: undefined, source: undefined };
});
