/** OpenSSH's server on loopback, for logins with keys in custody. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import { freePorts } from "../../../src/base/net/free-ports.js";

export const SSHD = "/usr/sbin/sshd";

export interface SshServer {
  /** The arguments with which `ssh` logs in as this process's user. */
  readonly words: readonly string[];
  log(): string;
  stop(): void;
}

/** @param trusted settings that name the accepted keys, such as `AuthorizedKeysFile=...` */
export async function startSshServer(folder: string, trusted: readonly string[]): Promise<SshServer> {
  // For the server's privilege separation; the system's service creates it too.
  if (process.getuid?.() === 0) await mkdir("/run/sshd", { recursive: true, mode: 0o755 });
  const [port = 0] = await freePorts(1);
  const [host, known] = [join(folder, "host"), join(folder, "known")];
  await promisify(execFile)("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", host]);
  await writeFile(known, `[127.0.0.1]:${port} ${await readFile(`${host}.pub`, "utf8")}`);
  const settings = [
    `ListenAddress=127.0.0.1:${port}`,
    ...trusted,
    "PidFile=none",
    "StrictModes=no",
    "PasswordAuthentication=no",
    "PermitRootLogin=prohibit-password",
  ];
  const words = ["-D", "-e", "-f", "/dev/null", "-h", host, ...settings.flatMap((one) => ["-o", one])];
  const sshd = spawn(SSHD, words, { stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  const listens = new Promise<void>((resolve) => {
    sshd.stderr.on("data", (part: Buffer) => (log += part.toString()).includes("Server listening") && resolve());
  });
  await Promise.race([listens, once(sshd, "exit")]);
  const options = ["BatchMode=yes", "PreferredAuthentications=publickey", `UserKnownHostsFile=${known}`];
  return {
    words: [
      "-F",
      "none",
      "-p",
      `${port}`,
      ...options.flatMap((one) => ["-o", one]),
      `${userInfo().username}@127.0.0.1`,
    ],
    log: () => log,
    stop: () => void sshd.kill("SIGTERM"),
  };
}
