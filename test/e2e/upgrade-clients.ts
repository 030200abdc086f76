/** Clients of a mesh that is upgraded: the agents of releases and of this version, and curl for EST. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { giveCode } from "../../src/fleet/enrolment-code.js";
import { readPublicKeys } from "../../src/fleet/public-keys.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { run } from "../tools.js";
import { type Fleet, SCOPE, makeFleet, openFrom } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { command, guarded, succeed } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

/** A fleet that is eligible for X.509. */
const POLICY = { maximumLifetime: 3_600, quota: 8 };
/** Requests of an EST client, which repeats one that a stalled machine has made fail. */
const ATTEMPTS = 3;

export const GROUP_KEYS = { bls: COSE_ALG.bls, ed25519: COSE_ALG.eddsa } as const;
export type GroupKey = keyof typeof GROUP_KEYS;

export interface AgentDevice {
  readonly path: string;
  /** Requests a compact certificate under this group key, and an X.509 certificate. */
  request(kind: "enroll" | "renew", key: GroupKey): Promise<unknown>;
  /** Returns the code with which a renewal is refused. */
  refusal(): Promise<unknown>;
  prove(challenge: Uint8Array): Promise<Uint8Array>;
}

/** Returns the next device of a fleet. */
export type Devices = () => Promise<AgentDevice>;

export interface ReleasedDevice extends AgentDevice {
  /** Returns what the program prints when a renewal is refused. */
  complaint(): Promise<string>;
}

export const releasedRegistrar = (mesh: ScenarioMesh): string => join(mesh.folder, "released-registrar");

/**
 * Registers a fleet with the release's commands.
 * @returns a function for the next device, which runs the release's program or the given one
 */
export async function releasedDevices(
  mesh: ScenarioMesh,
  count: number,
): Promise<(program?: string) => Promise<ReleasedDevice>> {
  const registrar = releasedRegistrar(mesh);
  const fleet = (...words: string[]): Promise<string> =>
    succeed(["fleet", ...words, "--data", registrar], mesh.released);
  await fleet("init", "--mesh", mesh.meshFile, "--fast-keystore");
  // The account that has a grant since the founding.
  await writeAccountKeystore(join(registrar, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
  const passphrase = join(mesh.folder, "device-passphrase");
  await writeFile(passphrase, PASSPHRASE, { mode: 0o600 });
  const lot = [`--identity-keys=${count}`, `--scope=${SCOPE}`, "--lifetime=1h"];
  await fleet("provision", "lamps", ...lot, "--device-passphrase-file", passphrase);
  await fleet("register", "lamps", `--quota=${POLICY.quota}`);
  let used = 0;
  return async (program) => {
    const environment = { ...mesh.released, ...(program && { TEST_PROGRAM: program }) };
    const position = String(used++);
    const path = join(mesh.folder, `released-device-${position}`);
    const device = (...words: string[]): Promise<string> => succeed(["device", ...words, "--data", path], environment);
    const complaint = async () => (await command(["device", "renew", "--data", path], environment).ended).stderr;
    await device("init", join(registrar, "batches", "lamps", "devices", position));
    return {
      path,
      request: (kind, key) => device(kind, "--alg", key),
      complaint,
      async refusal() {
        const stderr = await complaint();
        return /\(([a-z-]+)\)$/m.exec(stderr)?.[1] ?? stderr;
      },
      prove: async (challenge) => Buffer.from(await device("prove", Buffer.from(challenge).toString("hex")), "hex"),
    };
  };
}

/** Registers a fleet of this version, whose agents run in this process. @param closers gets a function for each */
export async function currentDevices(mesh: ScenarioMesh, count: number, closers: (() => unknown)[]): Promise<Devices> {
  const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.p256, count }], POLICY);
  let used = 0;
  return async () => {
    const { path, agent } = await openFrom(fleet, used++);
    closers.push(() => agent.close());
    return {
      path,
      request: (kind, key) => agent[kind === "enroll" ? "enrol" : "renew"]({ algorithm: GROUP_KEYS[key] }),
      refusal: () => codeOf(agent.renew()),
      prove: (challenge) => agent.prove(challenge),
    };
  };
}

/** A device with `swarmkeep-lite`, which runs all the time and renews its short certificates by itself. */
export class SmallDevice {
  readonly #certificate: string;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #log = "";

  private constructor(program: string, folder: string) {
    const out = join(folder, "tls");
    this.#certificate = join(out, "tls.crt");
    this.#child = spawn(program, ["run", "--data", folder, "--out", out, "--verbose"], { stdio: "pipe" });
    guarded(this.#child);
    this.#ended = once(this.#child, "close");
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on("data", (text) => (this.#log = `${this.#log}${text}`.slice(-4_000)));
  }

  /** Adds a fleet with the registrar of `releasedDevices`, joins with its token, and starts the agent. */
  static async start(mesh: ScenarioMesh, program: string): Promise<SmallDevice> {
    const [folder, list, tokens] = ["small", "small.csv", "small.token"].map((name) => join(mesh.folder, name)) as [
      string,
      string,
      string,
    ];
    await writeFile(list, "Serial number\nR-1\n");
    const terms = [`--scope=${SCOPE}`, "--lifetime=60s", "--quota=64", `--inventory=${list}`, `--out=${tokens}`];
    await succeed(["fleet", "add", "routers", ...terms, "--data", releasedRegistrar(mesh)], mesh.released);
    await writeFile(tokens, /^"R-1".*/m.exec(await readFile(tokens, "utf8"))?.[0] ?? "");
    await eventually("the small device joins", async () => {
      const { code, stderr } = await run(program, ["join", "--token-file", tokens, "--data", folder]);
      return expect(code, stderr).to.equal(0);
    });
    return new SmallDevice(program, folder);
  }

  /** Waits for a certificate that the device does not have yet, and returns it in PEM. */
  async renewed(): Promise<Buffer> {
    const present = await eventually("the small device has its files", () => readFile(this.#certificate));
    const leafIn = (chain: Buffer): string | undefined => String(chain).split("-----END")[0];
    return eventually("the small device renews", async () => {
      const next = await readFile(this.#certificate);
      if (leafIn(next) === leafIn(present)) throw new Error(this.#log);
      return next;
    });
  }

  async close(): Promise<void> {
    this.#child.kill();
    await this.#ended;
  }
}

async function openssl(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run("openssl", words);
  expect(code, stderr).to.equal(0);
  return stdout;
}

interface Answer {
  readonly status: number;
  readonly body: string;
}

/** Devices that have only OpenSSL and curl. */
export class EstDevices {
  readonly #fleet: Fleet;
  #used = 0;

  private constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  static async register(mesh: ScenarioMesh, count: number): Promise<EstDevices> {
    const publicKeys = [];
    for (let position = 0; position < count; position++) {
      const name = join(mesh.folder, `est-${position}`);
      const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", `${name}.key`];
      await openssl("req", "-new", ...key, "-subj", "/CN=pump", "-out", `${name}.csr`);
      publicKeys.push(...(await readPublicKeys(await readFile(`${name}.csr`), "csr")));
    }
    await writeFile(join(mesh.folder, "root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
    return new EstDevices(await makeFleet(mesh, [{ join: "csr", publicKeys }], POLICY));
  }

  index(position: number): number {
    return this.#fleet.batch.facts.base + position;
  }

  file(position: number, kind: "key" | "csr" | "pem"): string {
    return join(this.#fleet.mesh.folder, `est-${position}.${kind}`);
  }

  /** Returns the mesh's own certificate, in PEM. */
  async authority(member: ValidatorProcess): Promise<string> {
    return certificateIn(await this.#curl(member, "cacerts"));
  }

  /** Enrols the next devices at once, with one-time codes. @returns their positions */
  async enrol(member: ValidatorProcess, count: number): Promise<number[]> {
    const positions = Array.from({ length: count }, () => this.#used++);
    const codes: string[] = [];
    for (const position of positions) codes[position] = await this.code(position);
    const enrolments = positions.map(async (position) => {
      const user = `${this.index(position)}:${codes[position]}`;
      const answer = await persistently(() => this.#post(member, "simpleenroll", position, "-u", user));
      await writeFile(this.file(position, "pem"), certificateIn(answer));
    });
    await Promise.all(enrolments);
    return positions;
  }

  /** Sends a device's request with this code. The server is not verified, since its clock may be set ahead. */
  present(member: ValidatorProcess, position: number, code: string): Promise<Answer> {
    return persistently(() =>
      this.#post(member, "simpleenroll", position, "-k", "-u", `${this.index(position)}:${code}`),
    );
  }

  async code(position: number): Promise<string> {
    const { mesh, batch } = this.#fleet;
    const order = { index: this.index(position), lifetimeSeconds: 7 * 86_400 };
    return (await giveCode(mesh.ledger, await mesh.clients(), mesh.registrar, batch, order)).code;
  }

  /** Stores the new certificate if there is one. */
  async renew(member: ValidatorProcess, position: number): Promise<Answer> {
    const [certificate, key] = [this.file(position, "pem"), this.file(position, "key")];
    const answer = await persistently(async () => {
      const repeated = ["-x509toreq", "-copy_extensions", "copyall", "-in", certificate, "-signkey", key];
      await openssl("x509", ...repeated, "-out", this.file(position, "csr"));
      return this.#post(member, "simplereenroll", position, "--cert", certificate, "--key", key);
    });
    if (answer.status === 200) await writeFile(certificate, certificateIn(answer));
    return answer;
  }

  async #post(member: ValidatorProcess, operation: string, position: number, ...options: string[]): Promise<Answer> {
    const request = (await readFile(this.file(position, "csr"), "utf8")).replace(/-----[A-Z ]+-----/g, "").trim();
    return this.#curl(
      member,
      operation,
      ...options,
      "-H",
      "content-type: application/pkcs10",
      "--data-binary",
      request,
    );
  }

  async #curl({ place }: ValidatorProcess, operation: string, ...options: string[]): Promise<Answer> {
    const root = join(this.#fleet.mesh.folder, "root.pem");
    const url = `https://127.0.0.1:${place.estPort}/.well-known/est/${operation}`;
    const { code, stdout, stderr } = await run("curl", [
      "-sS",
      "--cacert",
      root,
      "-w",
      "%{http_code}",
      ...options,
      url,
    ]);
    expect(code, stderr).to.equal(0);
    return { status: Number(stdout.slice(-3)), body: stdout.slice(0, -3) };
  }
}

function certificateIn({ status, body }: Answer): string {
  expect(status, body).to.equal(200);
  return pem("CERTIFICATE", decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")))[0] as Uint8Array);
}

async function persistently(ask: () => Promise<Answer>): Promise<Answer> {
  for (let attempt = 1; ; attempt++) {
    const answer = await ask();
    if (attempt === ATTEMPTS || (answer.status !== 429 && answer.status !== 503)) return answer;
    console.log(`      repeated after ${answer.status}: ${answer.body}`);
    await new Promise((resolve) => setTimeout(resolve, 5_000 * attempt));
  }
}
