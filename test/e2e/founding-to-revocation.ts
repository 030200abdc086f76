/** Four validators found a mesh and certify two devices, of which one is revoked. */
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { scratchFolder } from "../base/runtime/scratch.js";
import { EXIT } from "../cli/command-line.js";
import { type Ended, command, succeed } from "./processes.js";
import { up } from "./up-process.js";
import { eventually } from "./waiting.js";

const SCOPE = ["--scope", "grp:local"];

/** @param options those of `swarmkeep up`. @param variables the environment of all commands */
export async function expectFoundingToRevocation(
  options: readonly string[],
  variables: Record<string, string> = {},
): Promise<void> {
  const [folder, devices] = [join(await scratchFolder(), "mesh"), await scratchFolder()];
  const mesh = await up(["--data", folder, ...options, "--json"], variables);
  const { explorer, passphraseFile } = JSON.parse(mesh.printed.split("\n").at(-1) as string);
  const environment = { ...variables, SWARMKEEP_PASSPHRASE: (await readFile(passphraseFile, "utf8")).trim() };
  const [registrar, lamp, gate] = [join(folder, "registrar"), join(devices, "lamp"), join(devices, "gate")];
  const run = (data: string, ...words: string[]): Promise<string> => succeed([...words, "--data", data], environment);
  const attempt = (data: string, ...words: string[]): Promise<Ended> =>
    command([...words, "--data", data], environment).ended;

  await run(registrar, "fleet", "provision", "first", "--identity-keys", "2", ...SCOPE);
  await run(registrar, "fleet", "register", "first");
  for (const [index, device] of [lamp, gate].entries()) {
    await run(device, "device", "init", join(registrar, "batches", "first", "devices", String(index)));
    expect(await run(device, "device", "enroll")).to.contain(`device ${index} is certified for grp:local`);
  }

  const [challenge, answer] = [randomBytes(32).toString("hex"), join(devices, "answer")];
  const prove = ["device", "prove", challenge, "--out", answer];
  const verify = ["cert", "verify", answer, "--challenge", challenge, ...SCOPE];
  await run(gate, ...prove);
  expect(await run(lamp, ...verify)).to.match(/^accepted$/m);

  await run(registrar, "revoke", "--device", "1", "--reason", "keyCompromise", "--yes");
  const refusal = await eventually("the gate can no longer prove its identity", async () => {
    const proved = await attempt(gate, ...prove);
    const verdict = proved.code === 0 ? await attempt(lamp, ...verify) : proved;
    return verdict.code === EXIT.refused ? verdict : undefined;
  });
  expect(refusal.stdout + refusal.stderr).to.contain("revoked");
  expect((await attempt(gate, "device", "renew")).stderr).to.contain("(revoked)");
  expect(await run(lamp, "device", "renew")).to.contain("is certified for grp:local");
  await eventually("the explorer shows the revocation", async () => {
    expect(await (await fetch(`${explorer}/api/devices/1`)).text()).to.contain('"revoked":true');
    return true;
  });
  expect(await run(registrar, "fleet", "audit", "--device", "1")).to.contain('"type":"issuance"');

  mesh.child.kill("SIGINT");
  expect(await mesh.ended).to.include({ code: 0, stderr: "" });
}
