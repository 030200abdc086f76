/**
 * A TPM in software (swtpm) with a manufacturer of its own: `swtpm_setup` creates the endorsement key, and its certificate by a local
 * authority.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

import { bytesToHex } from "@noble/hashes/utils.js";

import { parseSinglePem } from "../base/encoding/pem.js";
import { freePorts } from "../base/net/free-ports.js";
import { readLimited } from "../base/runtime/atomic-file.js";
import { decodeText } from "../base/statements/text.js";
import { endWithThisProcess } from "./signals.js";

const run = promisify(execFile);
/** The programs that it needs: Debian's packages swtpm, swtpm-tools and tpm2-tools. */
const PROGRAMS = ["swtpm", "swtpm_setup", "swtpm_localca", "tpm2_quote"] as const;

/** Returns the first program that is not installed; undefined if a software TPM can be used. */
export async function missingForTpm(): Promise<string | undefined> {
  for (const program of PROGRAMS) {
    const found = await run("/bin/sh", ["-c", `command -v ${program}`]).catch(() => undefined);
    if (found === undefined) return program;
  }
  return undefined;
}

/** A machine that can be started again: its TPM keeps keys, and resets registers. */
export class SoftwareTpm {
  /** Certificate of the manufacturer's authority, DER. */
  readonly authority: Uint8Array;
  /** Folder of swtpm's state. */
  readonly state: string;
  readonly #port: number;
  #process: ChildProcess | undefined;

  private constructor(state: string, port: number, authority: Uint8Array) {
    this.state = state;
    this.#port = port;
    this.authority = authority;
  }

  /**
   * Creates a software TPM with an endorsement key and its certificate.
   * @param folder an empty folder for its state, and for the authority unless `manufacturer` has one
   */
  static async create(folder: string, manufacturer = join(folder, "manufacturer")): Promise<SoftwareTpm> {
    const state = join(folder, "state");
    await Promise.all([state, manufacturer].map((path) => mkdir(path, { recursive: true, mode: 0o700 })));
    const write = (name: string, lines: readonly string[]): Promise<void> =>
      writeFile(join(folder, name), `${lines.join("\n")}\n`);
    await write("authority.conf", [
      `statedir = ${manufacturer}`,
      `signingkey = ${join(manufacturer, "key.pem")}`,
      `issuercert = ${join(manufacturer, "authority.pem")}`,
      `certserial = ${join(manufacturer, "serial")}`,
    ]);
    await write("platform.conf", [
      "--platform-manufacturer Swarmkeep",
      "--platform-version 1",
      "--platform-model start",
    ]);
    const { stdout } = await run("/bin/sh", ["-c", "command -v swtpm_localca"]);
    await write("setup.conf", [
      `create_certs_tool = ${stdout.trim()}`,
      `create_certs_tool_config = ${join(folder, "authority.conf")}`,
      `create_certs_tool_options = ${join(folder, "platform.conf")}`,
    ]);
    const flags = ["--tpm2", "--tpmstate", state, "--create-ek-cert", "--config", join(folder, "setup.conf")];
    await run("swtpm_setup", [...flags, "--overwrite"]);
    const pem = decodeText(await readLimited(join(manufacturer, "authority.pem"), 16_384));
    const [port = 0] = await freePorts(2);
    return new SoftwareTpm(state, port, parseSinglePem(pem, "CERTIFICATE"));
  }

  /** The TPM's address for tpm2-tools. */
  get tcti(): string {
    return `swtpm:host=127.0.0.1,port=${this.#port}`;
  }

  async #tool(name: string, ...args: readonly string[]): Promise<void> {
    await run(name, args, { env: { ...process.env, TPM2TOOLS_TCTI: this.tcti } });
  }

  /** Restarts the TPM and simulates a boot: extends each PCR in `stages` with the given SHA-256 digest. */
  async boot(stages: Readonly<Record<number, Uint8Array>>): Promise<void> {
    await this.off();
    const channel = (port: number): string => `type=tcp,port=${port},bindaddr=127.0.0.1`;
    const server = ["--server", channel(this.#port), "--ctrl", channel(this.#port + 1)];
    const flags = ["--flags", "not-need-init,startup-clear", "--tpmstate", `dir=${this.state}`];
    const child = spawn("swtpm", ["socket", "--tpm2", ...server, ...flags], { stdio: "ignore" });
    // swtpm must neither keep this process alive nor outlive it.
    child.unref();
    this.#process = child;
    await once(child, "spawn");
    endWithThisProcess(child);
    const isReady = (): Promise<boolean> =>
      this.#tool("tpm2_getrandom", "8").then(
        () => true,
        () => false,
      );
    while (!(await isReady())) if (child.exitCode !== null) throw new Error(`swtpm ended with ${child.exitCode}`);
    for (const [register, digest] of Object.entries(stages)) {
      await this.#tool("tpm2_pcrextend", `${register}:sha256=${bytesToHex(digest)}`);
    }
  }

  /**
   * Stops the TPM.
   * @param isOrderly false for a power cut
   */
  async off(isOrderly = true): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null) return;
    // Shut down as firmware does, because a TPM counts a power loss as a failed password attempt.
    if (isOrderly) await this.#tool("tpm2_shutdown", "-c");
    child.kill(isOrderly ? "SIGTERM" : "SIGKILL");
    await once(child, "exit");
  }
}
