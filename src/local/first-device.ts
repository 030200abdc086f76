/** Commands for a shell that enrol a first device in a local mesh and prove its identity. */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { type RegistrarFolder, batchesFolder } from "../fleet/registrar-folder.js";
import { shellWord } from "../base/statements/shell.js";
import { SERVERS_BATCH } from "./local-acme.js";
import type { LocalMesh } from "./local-mesh.js";
import { foundingWords, isBelowWholeGrant, ownScope } from "./own-scopes.js";
import { programWords } from "./program-words.js";

const AUDIENCE = "front door";

/** Returns the shell commands. Each call uses a new device name, since an existing batch is never overwritten. */
export async function firstDeviceSteps(
  { workspace, mesh, running, ledger }: LocalMesh,
  registrar: RegistrarFolder,
  [granted = ""]: readonly string[],
): Promise<readonly string[]> {
  const { folder, passphraseFile } = workspace;
  const batches = batchesFolder(registrar);
  // The folder does not exist at the first start.
  const earlier = await readdir(batches).catch(() => []);
  const name = `device-${earlier.filter((one) => one !== SERVERS_BATCH).length + 1}`;
  const scope = ownScope(granted, name);
  const founding = foundingWords(name, await isBelowWholeGrant(ledger, registrar.address, scope));
  const device = folder.file("devices", name);
  const answer = join(device, "answer.bin");
  // A verifier draws a new challenge for each presentation.
  const challenge = bytesToHex(randomBytes(32));
  const program = programWords();
  const command = (...words: readonly string[]): string => `${program} ${words.map(shellWord).join(" ")}`;
  const forRegistrar = ["--data", registrar.folder.path, "--passphrase-file", passphraseFile];
  const forDevice = ["--data", device, "--passphrase-file", passphraseFile];
  const proof = ["--challenge", challenge, "--audience", AUDIENCE, "--scope", scope];
  const trust = ["--root", bytesToHex(mesh.rootFingerprint)];
  const validator = ["--validator", String(running.validators[0]?.ready["listening"])];
  return [
    command("fleet", "provision", name, "--identity-keys", "1", "--scope", scope, ...forRegistrar),
    command("fleet", ...founding, ...forRegistrar),
    command("device", "init", join(batches, name, "devices", "0"), ...forDevice),
    command("device", "enroll", ...forDevice),
    command("device", "prove", challenge, "--audience", AUDIENCE, "--out", answer, ...forDevice),
    command("cert", "verify", answer, ...proof, ...trust, ...validator, "--data", folder.file("verifier")),
  ];
}
