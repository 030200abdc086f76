/** Tunnels by OpenSSH from other hosts to a port of the first host's loopback, as in docs/operate/one-machine.md. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";

import { guarded } from "../processes.js";
import { eventually } from "../waiting.js";
import type { Host } from "./host.js";

export const SSHD = "/usr/sbin/sshd";

/**
 * @param others each with a port of its own, which the first host gets on its loopback
 * @returns a function that closes them
 */
export async function openTunnels(
  folder: string,
  first: Host,
  others: ReadonlyMap<Host, number>,
  port: number,
): Promise<() => void> {
  const [key, authorised, known] = ["key", "authorised", "known"].map((name) => join(folder, name)) as [
    string,
    string,
    string,
  ];
  // For the server's privilege separation; the system's service creates it too.
  await mkdir("/run/sshd", { recursive: true, mode: 0o755 });
  await first.run("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  const publicKey = await readFile(`${key}.pub`, "utf8");
  const target = `127.0.0.1:${port}`;
  const listening = [...others.values()].map((own) => `permitlisten="${own}"`).join();
  await writeFile(
    authorised,
    `restrict,port-forwarding,permitopen="${target}",${listening},command="false" ${publicKey}`,
  );
  await writeFile(known, `${first.address} ${publicKey}`);

  const children: ChildProcess[] = [];
  async function start(
    host: Host,
    command: readonly string[],
    settings: readonly string[],
    ready: string,
  ): Promise<void> {
    const [program = "", ...words] = [...host.enter, ...command, ...settings.flatMap((one) => ["-o", one])];
    const child = spawn(program, words, { stdio: ["ignore", "ignore", "pipe"] });
    guarded(child);
    children.push(child);
    let said = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (said = (said + text).slice(-10_000)));
    await eventually(`OpenSSH says "${ready}"`, async () => said.includes(ready) || Promise.reject(new Error(said)));
  }
  const server = [
    `ListenAddress=${first.address}:22`,
    `AuthorizedKeysFile=${authorised}`,
    "PidFile=none",
    "StrictModes=no",
  ];
  // The server's sessions would outlive it, except in a namespace of processes that ends with it.
  await start(
    first,
    ["unshare", "--pid", "--kill-child", SSHD, "-D", "-e", "-f", "/dev/null", "-h", key],
    [...server, "PasswordAuthentication=no"],
    "Server listening",
  );
  const client = ["ssh", "-F", "none", "-v", "-i", key, "-N", `${userInfo().username}@${first.address}`];
  const forwarded = (own: number) => ["-L", `${port}:${target}`, "-R", `${own}:127.0.0.1:${own}`];
  const settings = ["BatchMode=yes", "ExitOnForwardFailure=yes", `UserKnownHostsFile=${known}`];
  await Promise.all(
    [...others].map(([host, own]) => start(host, [...client, ...forwarded(own)], settings, "remote forward success")),
  );
  return () => children.forEach((child) => child.kill("SIGKILL"));
}
