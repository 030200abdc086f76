/** Joint shards in the matrix. The registrar posts one version, and does nothing for it after any event. */
import { randomUUID } from "node:crypto";
import { mkdir, readFile, readdir, rm } from "node:fs/promises";

import { expect } from "chai";

import type { Device } from "./device.js";
import type { Verifier } from "./verifiers.js";

export async function prepareJoint(device: Device): Promise<void> {
  const { mesh, fleet } = device;
  // Refused cases can share a device.
  await rm(device.path("owner.key"), { force: true });
  const owner = await mesh.as<{ publicKey: string }>("owner", "shards owner-key --out", device.path("owner.key"));
  // Each signature spends its key, so the committee has to generate another one after every event.
  const { code, needsApproval } = await device.byRegistrar<{ code: string; needsApproval: boolean }>(
    `shards generate --joint --fleet ${fleet} --owner ${owner.publicKey} --one-time-keys 1 --turns 32`,
  );
  for (const { name } of needsApproval ? mesh.validators : [])
    await mesh.as(name, `validator approve-shard-master ${code} --fleet ${fleet}`);
  await mesh.settle();
  await mkdir(device.path("archive"));
  await signAndSeal(device);
}

/** The sealed file is named after its content. */
export async function signAndSeal(device: Device): Promise<void> {
  const text = randomUUID();
  const content = await device.write("content", text);
  await device.run("device sign", content, "--out", device.path("signature"));
  await device.run("device seal", content, "--out", device.path("archive", text));
}

/** Verifies the device's last signature by the ledger, or by a validator's bundle and revocation proof. */
export function verifyLast(device: Device, verifier: Verifier, by: "ledger" | "bundle"): Promise<unknown> {
  const trust = by === "ledger" ? `--mesh=${device.mesh.file}` : validatorOf(device);
  const files = [device.path("content"), "--signature", device.path("signature")];
  return verifier.run(`shards verify --device ${device.index}`, ...files, trust);
}

const validatorOf = ({ mesh }: Device): string => `--validator=127.0.0.1:${mesh.contact.ports.main}`;

/** Opens all that the device and its predecessor have sealed with the owner's key. @returns the distinct origins */
export async function openArchive(device: Device, verifier: Verifier): Promise<string[]> {
  const origins = new Set<string>();
  const options = ["--key", device.path("owner.key"), "--out", device.path("opened"), validatorOf(device)];
  for (const text of await readdir(device.path("archive"))) {
    origins.add(
      (await verifier.run<{ origin: string }>("shards open", device.path("archive", text), ...options)).origin,
    );
    expect(await readFile(device.path("opened"), "utf8")).to.equal(text);
  }
  return [...origins];
}

export async function useJoint(device: Device, verifier: Verifier): Promise<void> {
  await signAndSeal(device);
  await verifyLast(device, verifier, "ledger");
  await verifyLast(device, verifier, "bundle");
  expect(await openArchive(device, verifier)).to.deep.equal(["proven"]);
}
