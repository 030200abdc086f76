/** Uses keys in custody through stock programs: `ssh-keygen` with the SSH agent, and `age` with its plugin. */
import { execFile } from "node:child_process";
import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { ageRecipient } from "../custody/core/age-format.js";
import type { KeyRecord } from "../custody/core/record.js";
import { sshPublicKey } from "../custody/core/ssh-format.js";
import type { CustodianClient } from "../custody/client/custodian-client.js";
import { startSshAgent } from "../custody/ssh/ssh-agent.js";
import { systemCode } from "../base/runtime/errors.js";
import { silentLogger } from "../base/runtime/log.js";
import { publicLine } from "../commands/custody/describe.js";

const run = promisify(execFile);
const PLUGIN = fileURLToPath(new URL("../cli/age-plugin.js", import.meta.url));

/** Runs `work` with a folder of its own. Returns false if the program that it needs is not installed. */
async function withProgram(work: (file: (name: string) => string) => Promise<void>): Promise<boolean> {
  // Keep the path short, because Unix socket paths have a length limit.
  const folder = await mkdtemp(join(tmpdir(), "keys-"));
  try {
    await work((name) => join(folder, name));
    return true;
  } catch (error) {
    if (systemCode(error) === "ENOENT") return false;
    throw error;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Has `ssh-keygen` sign a file through an SSH agent, and verify the signature. */
export function signBySsh(custodians: CustodianClient, name: string, record: KeyRecord): Promise<boolean> {
  return withProgram(async (file) => {
    const agent = await startSshAgent({
      path: file("agent"),
      identities: async () => [{ name, key: sshPublicKey(record.keys.ed25519) }],
      sign: (_, message, signal) => custodians.sign(record, message, signal),
      log: silentLogger,
    });
    try {
      await writeFile(file("key.pub"), publicLine(name, record));
      await writeFile(file("allowed"), `${name} ${publicLine(name, record)}\n`);
      await writeFile(file("release"), "release 7 of the lamp's firmware");
      const env = { ...process.env, SSH_AUTH_SOCK: agent.path };
      await run("ssh-keygen", ["-Y", "sign", "-n", "file", "-f", file("key.pub"), file("release")], { env });
      const words = ["-Y", "verify", "-n", "file", "-f", file("allowed"), "-I", name, "-s", file("release.sig")];
      const verifying = run("ssh-keygen", words);
      verifying.child.stdin?.end("release 7 of the lamp's firmware");
      await verifying;
    } finally {
      await agent.stop();
    }
  });
}

/** Has `age` encrypt a file to a key, and decrypt it. @param client folder of the client */
export function decryptByAge(client: string, passphrase: string, record: KeyRecord): Promise<boolean> {
  return withProgram(async (file) => {
    await writeFile(file("dump"), "a dump");
    await run("age", ["-r", ageRecipient(record), "-o", file("dump.age"), file("dump")]);
    // Provide the plugin under the command name that npm would install.
    await writeFile(file("age-plugin-swarmkeep"), `#!/bin/sh\nexec "${process.execPath}" "${PLUGIN}" "$@"\n`);
    await chmod(file("age-plugin-swarmkeep"), 0o700);
    const env = {
      ...process.env,
      PATH: `${file(".")}:${process.env["PATH"]}`,
      SWARMKEEP_DATA: client,
      SWARMKEEP_PASSPHRASE: passphrase,
    };
    const { stdout } = await run("age", ["-d", "-j", "swarmkeep", file("dump.age")], { env });
    if (stdout !== "a dump") throw new Error("age has decrypted something else");
  });
}
