/** `npm run chips`: two emulated chips with embedded/sample, a Node device, mosquitto, and the mesh of `up`. */
import { spawnSync } from "node:child_process";
import { X509Certificate, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { clockAhead } from "../../e2e/mesh-clock.js";
import { succeed } from "../../e2e/processes.js";
import { Programs } from "../../e2e/tls-programs.js";
import { stopEveryUp, up } from "../../e2e/up-process.js";
import { eventually } from "../../e2e/waiting.js";
import { ordinaryServer } from "../tls-servers.js";
import { QEMU } from "./emulator.js";
import { firmware } from "./firmware.js";
import { AUDIENCE, FRAME, Sensor } from "./sensor.js";

const SCOPE = "grp:local/sensors";
const SLEEP_SECONDS = 4 * 86_400;
const JOINED = /^is device (\d+), certified .* generation (\d+)/;
const VERDICT = /^(?:accepted|refused) .*/;
const NEEDED = ["cmake", "make", "arm-none-eabi-gcc", QEMU, "mosquitto", "openssl"];

const missing = NEEDED.filter((name) => spawnSync(name, ["--version"]).error !== undefined);
if (missing.length > 0) {
  console.error(`error: ${missing.join(", ")} not found. docs/devices/microcontrollers.md names the packages.`);
  process.exit(2);
}

const heading = (text: string): void => console.log(`\n${text}`);
const speaker = (name: string) => (text: string) => console.log(`  ${name.padEnd(12)}${text}`);

console.log("Building the sample for a Cortex-M4. The first build takes a minute.");
const image = await firmware("sample");
const [a, b] = [new Sensor(image, speaker("chip A")), new Sensor(image, speaker("chip B"))];
const [work, programs] = [await scratchFolder(), new Programs()];
let broker: Awaited<ReturnType<Programs["mosquitto"]>>;
const file = (...names: string[]): string => join(work, ...names);
const read = (...names: string[]): string => readFileSync(file(...names), "utf8");

const startMesh = (clock = {}) => up(["--data", file("mesh"), "--rotate", "7d"], clock);
const as = (role: string, ...words: string[]): Promise<string> =>
  succeed([...words, "--data", file("mesh", role)], { SWARMKEEP_PASSPHRASE: read("mesh/passphrase").trim() });
const node = (...words: string[]): Promise<string> => succeed([...words, "--data", file("node")]);

/** Adds devices to the fleet, and returns their tokens. */
async function addDevices(name: string, heads: string, rows: string[]): Promise<string[]> {
  const [list, tokens] = [`${name}.csv`, `${name}-tokens.csv`];
  writeFileSync(file(list), `${[heads, ...rows].join("\n")}\n`);
  await as("registrar", "fleet", "add", "sensors", "--scope", SCOPE, "--inventory", file(list), "--out", file(tokens));
  return read(tokens).match(/skjoin1_[\w.-]+/g) ?? [];
}

async function expectVerdict(chip: Sensor, wanted: RegExp): Promise<void> {
  const [verdict] = await chip.says(VERDICT);
  if (!wanted.test(verdict)) throw new Error(`the chip should have said ${wanted}`);
}

async function challenge(verifier: Sensor, other: Sensor, wanted: RegExp): Promise<void> {
  [verifier.neighbour, other.neighbour] = [other.receive, verifier.receive];
  verifier.pressButton();
  await expectVerdict(verifier, wanted);
}

const nextFrame = (chip: Sensor): Promise<Buffer> =>
  new Promise((resolve) => (chip.neighbour = (_, content) => resolve(content)));

/** Returns the indices of the chips. */
async function joinMesh(): Promise<string[]> {
  heading("1. Each chip generates a key. The registrar lists the public keys, and the chips join by their tokens.");
  const rows = [];
  for (const [number, chip] of [a, b].entries()) {
    chip.powerOn();
    rows.push(`S-${number},${(await chip.says(/public key (\w+)/))[1]}`);
  }
  await startMesh();
  const [token = ""] = await addDevices("node", "Serial number", ["N-1"]);
  const tokens = await addDevices("chips", "Serial number,Public key", rows);
  writeFileSync(file("token"), token);
  await eventually("the Node device joins", () => node("device", "join", "--token-file", file("token")));
  await eventually("it has its files", () => node("device", "run", "--once", "--out", file("tls")));

  const server = await ordinaryServer(read("tls/ca.crt"), read("tls/crl.pem"));
  broker = await programs.mosquitto(server.folder);
  const zone = /\.[0-9a-f]{8}\.swarm\.internal/.exec(new X509Certificate(read("tls/tls.crt")).subject)?.[0];
  for (const [number, chip] of [a, b].entries()) {
    chip.brokerPort = broker.port;
    chip.settings
      .set("token", tokens[number] ?? "")
      .set("broker", server.name)
      .set("broker-ca", server.anchor);
    chip.powerOn();
  }
  const indices = await Promise.all([a, b].map(async (chip) => (await chip.says(JOINED))[1] as string));
  a.settings.set("topic", `devices/${indices[0]}${zone}/celsius`);
  return indices;
}

async function publish(): Promise<void> {
  heading("2. Chip A logs in to mosquitto with its certificate, and publishes a reading.");
  a.measure("21.5");
  await a.says(/^published/);
  speaker("mosquitto")(/Received PUBLISH.*/.exec(await broker.until(/Received PUBLISH.*\n/))?.[0] ?? "");
  await programs.stop();
}

async function meetOffline(): Promise<void> {
  heading("3. The mesh is stopped. The chips authenticate each other, and the Node device authenticates chip A.");
  await stopEveryUp();
  a.isOnline = b.isOnline = false;
  await challenge(a, b, /^accepted/);
  await challenge(b, a, /^accepted/);
  const [asked, answer] = [randomBytes(16), nextFrame(a)];
  a.receive(FRAME.challenge, asked);
  writeFileSync(file("answer"), await answer);
  const expected = ["--challenge", asked.toString("hex"), "--audience", AUDIENCE, "--scope", SCOPE];
  speaker("Node device")(`${(await node("cert", "verify", file("answer"), ...expected)).split("\n")[0]} chip A`);
}

async function revoke(index: string): Promise<void> {
  heading("4. The mesh runs again, out of the chips' reach. Chip B is revoked, which chip A cannot know yet.");
  await startMesh();
  await eventually("chip B is revoked", () => as("registrar", "revoke", "--device", "S-1", "--yes"));
  await eventually("a head lists it", async () => {
    return JSON.parse(await node("drl", "proof", "--device", index, "--json")).revoked || undefined;
  });
  await challenge(a, b, /^accepted/);

  heading("5. Chip A authenticates the Node device, learns the newer head from it, and refuses chip B.");
  const asked = nextFrame(a);
  a.pressButton();
  await node("device", "prove", (await asked).toString("hex"), "--audience", AUDIENCE, "--out", file("presentation"));
  a.receive(FRAME.presentation, readFileSync(file("presentation")));
  await expectVerdict(a, /^accepted/);
  await challenge(a, b, /^refused/);
}

async function sleepThroughRekey(): Promise<void> {
  heading("6. Chip A is switched off. The mesh replaces its keys, and four days pass.");
  const { data, stack, heap } = a.memory;
  a.powerOff();
  b.powerOff();
  const statement = ["--statement", file("rekey.json")];
  await as("operator", "mesh", "rekey", "--out", file("rekey.json"));
  const approval = ["validator", "approve", ...statement, "--yes", "--mesh", file("mesh/operator/mesh.json")];
  await Promise.all([1, 2, 3].map((number) => as(`validators/${number}`, ...approval)));
  await eventually("the re-key begins", () => as("operator", "mesh", "rekey", ...statement));
  const generation = async () => /generation +2\b/.exec(await as("operator", "mesh", "status"))?.[0];
  speaker("mesh")((await eventually("it has new keys", generation, 300)).replace(/ +/, " "));
  await eventually("the root certifies them", () => as("operator", "mesh", "certify"));
  await stopEveryUp();
  await startMesh(clockAhead(SLEEP_SECONDS));

  heading("7. Chip A wakes with an expired certificate of retired keys. It enrols again, without a new token.");
  a.settings.delete("token");
  Object.assign(a, { isOnline: true, sleptSeconds: SLEEP_SECONDS });
  a.powerOn();
  if ((await a.says(JOINED))[2] !== "2") throw new Error("the chip has not followed the re-key");
  heading(`Chip A's RAM with TLS, in bytes: ${data} static, and at most ${stack} of stack and ${heap} of heap.`);
}

try {
  const [, second = ""] = await joinMesh();
  await publish();
  await meetOffline();
  await revoke(second);
  await sleepThroughRekey();
} finally {
  a.powerOff();
  b.powerOff();
  await Promise.all([programs.stop(), stopEveryUp()]);
  await removeScratchFolders();
}
