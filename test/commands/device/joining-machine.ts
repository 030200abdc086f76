/** A machine whose owner runs `device` commands with a join token, against members on loopback. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { RECORD_AGE, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { encodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import type { FindCode } from "../../../src/ca/core/first-boot.js";
import { letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { type Outcome, PASSPHRASE } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { tokenWithCode } from "../../device/joining/tokens.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";

export class JoiningMachine {
  readonly tls: TlsMesh;
  readonly #folder: string;
  /** The address of its TPM; by default one at which none answers. */
  tcti: string;

  private constructor(tls: TlsMesh, folder: string) {
    this.tls = tls;
    this.#folder = folder;
    this.tcti = `device:${this.file("no-tpm")}`;
  }

  static async start(): Promise<JoiningMachine> {
    const machine = new JoiningMachine(await startTlsMesh(4), await scratchFolder());
    const { mesh } = machine.tls;
    const find: FindCode = (...wanted) => mesh.findCode?.(...wanted);
    const spend = (): never => expect.fail("an attestation has spent the code");
    letMembersAttest(mesh, undefined, {
      codes: { find, expectOpen: async () => undefined, spend },
      lateRenewalUntil: () => 0,
    });
    await (await openDataFolder(machine.file("device"), "device")).close();
    await openSealer(machine.file("device/seal.json"), PASSPHRASE, LIGHT_KDF);
    await machine.reissueToken();
    return machine;
  }

  file(name: string): string {
    return join(this.#folder, name);
  }

  has(name: string): boolean {
    return existsSync(this.file(name));
  }

  reissueToken(): Promise<void> {
    return writeFile(this.file("token"), encodeJoinToken(tokenWithCode(this.tls.mesh)), { mode: 0o600 });
  }

  /** Gives the fleet a policy with one approved value for each measurement. */
  setPolicy(kind: number, approved: Readonly<Record<string, Uint8Array>>): void {
    const measurements = Object.entries(approved).map(([name, value]) => ({ name, values: [value] }));
    const kinds = [{ kind, measurements, versions: [], statuses: [], acceptsDebug: false }];
    this.tls.mesh.appraisal = encodePolicy({ maximumAge: RECORD_AGE.minimum, kinds });
    this.tls.mesh.appraisalSince = Math.floor(Date.now() / 1_000) - 1;
  }

  /** Whether any member has received evidence. */
  get hasSentEvidence(): boolean {
    return this.tls.mesh.validators.some(({ calls }) => calls.includes(ATTESTATION_PATH.verdict));
  }

  swarmkeep(...words: readonly string[]): Promise<Outcome> {
    const environment = { SWARMKEEP_PASSPHRASE: PASSPHRASE, TPM2TOOLS_TCTI: this.tcti };
    return swarmkeepInProcess([...words, "--data", this.file("device")], environment);
  }

  join(...options: readonly string[]): Promise<Outcome> {
    return this.swarmkeep("device", "join", "--token-file", this.file("token"), ...options);
  }

  renew(...options: readonly string[]): Promise<Outcome> {
    return this.swarmkeep("device", "renew", ...options);
  }

  runOnce(...options: readonly string[]): Promise<Outcome> {
    return this.swarmkeep("device", "run", "--once", "--out", this.file("tls"), ...options);
  }

  async show(): Promise<{ key: { place: string; name?: string }; listing?: object }> {
    return JSON.parse((await succeeded(this.swarmkeep("device", "show", "--offline", "--json"))).stdout);
  }
}

export async function succeeded(command: Promise<Outcome>): Promise<Outcome> {
  const outcome = await command;
  expect(outcome.code, outcome.stderr).to.equal(0);
  return outcome;
}
