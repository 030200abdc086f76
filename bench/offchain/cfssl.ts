/** The CA server of Debian's golang-cfssl, which signs with one P-256 key on one machine. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { freePorts } from "../../src/base/net/free-ports.js";

/** Runs `work` with a function that requests one certificate over a lasting HTTP connection, also from another port. */
export async function withCfssl<T>(work: (ask: (otherPort?: number) => Promise<void>) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "swarmkeep-cfssl-"));
  let server: ChildProcess | undefined;
  try {
    const file = (name: string): string => join(folder, name);
    const subject = { CN: "device", key: { algo: "ecdsa", size: 256 } };
    writeFileSync(file("subject.json"), JSON.stringify(subject));
    const made = (...args: string[]) =>
      JSON.parse(execFileSync("cfssl", args, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] })) as {
        cert: string;
        key: string;
        csr: string;
      };
    const ca = made("genkey", "-initca", file("subject.json"));
    writeFileSync(file("ca.pem"), ca.cert);
    writeFileSync(file("ca-key.pem"), ca.key, { mode: 0o600 });
    const { csr } = made("genkey", file("subject.json"));
    const [port = 0] = await freePorts(1);
    const keys = ["-ca", file("ca.pem"), "-ca-key", file("ca-key.pem")];
    server = spawn("cfssl", ["serve", "-address", "127.0.0.1", "-port", String(port), ...keys], {
      stdio: "ignore",
    });
    const body = JSON.stringify({ certificate_request: csr, hosts: ["device.example"] });
    const path = "/api/v1/cfssl/sign";
    const plain = async (at: number): Promise<string> =>
      (await fetch(`http://127.0.0.1:${at}${path}`, { method: "POST", body })).text();
    const ask = async (at = port): Promise<void> => {
      const { success } = JSON.parse(await plain(at)) as { success: boolean };
      if (!success) throw new Error("cfssl returned no certificate");
    };
    for (let tries = 0; ; tries++) {
      try {
        await ask();
        break;
      } catch (error) {
        if (tries === 100) throw error;
        await sleep(100);
      }
    }
    return await work(ask);
  } finally {
    server?.kill();
    rmSync(folder, { recursive: true, force: true });
  }
}
