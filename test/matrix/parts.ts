/** How a device sets up and uses each part. Another party checks each result. */
import { randomUUID } from "node:crypto";
import { readFile, rm } from "node:fs/promises";

import { expect } from "chai";

import { type Case, hasAgent } from "./choices.js";
import type { Device } from "./device.js";
import { prepareJoint, useJoint } from "./joint-shards.js";
import { SCOPE } from "./mesh.js";
import type { Verifier } from "./verifiers.js";

interface Part {
  prepare?(device: Device, verifier: Verifier): Promise<unknown>;
  /** Repeats the registrar's regular work after an event. */
  refresh?(device: Device): Promise<unknown>;
  /** Checks what a successor has lost, and sets the part up for it. */
  resume?(device: Device, verifier: Verifier): Promise<unknown>;
  /** Has to fail while the device is held. */
  use(device: Device, verifier: Verifier): Promise<unknown>;
}

async function generateShards(device: Device): Promise<void> {
  await device.byRegistrar(
    `shards generate --no-joint --fleet ${device.fleet} --shards 3 --threshold 2 --replicas 1 --one-time-keys 16`,
  );
  await device.mesh.settle();
}

/** A device without a device root asks for it at its first attempt, and the registrar's next run answers. */
async function firstShards(device: Device): Promise<void> {
  await generateShards(device);
  await device.run("device reconstruct").catch(async (error: Error) => {
    if (!error.message.includes("no-shard-root")) throw error;
    await generateShards(device);
  });
}

/** Updates the firmware, and sets a policy that accepts only the new one. */
export async function setPolicy(device: Device, verifier: Verifier): Promise<void> {
  const [evidence, policy] = [device.path("evidence"), device.path("policy.json")];
  const firmware = await device.write("firmware", randomUUID());
  await (hasAgent(device.setup) ? device : verifier).run("attest evidence --file", firmware, "--out", evidence);
  await rm(policy, { force: true });
  await device.byRegistrar("attest policy init --from", evidence, "--out", policy);
  await device.byRegistrar(`attest policy set --fleet ${device.fleet}`, policy);
  device.hasPolicy = true;
}

/** Checks that the device has a record under its fleet's present policy. */
export async function verifyRecord(device: Device, verifier: Verifier): Promise<void> {
  await verifier.run(
    `attest verify --device ${device.index} --policy`,
    device.path("policy.json"),
    device.path("agent/attestation.cbor"),
  );
}

const newContent = (device: Device): Promise<string> => device.write("content", randomUUID());

export const failureOf = (attempt: Promise<unknown>): Promise<string> => attempt.then(() => "it worked", String);

/** Runs a command in the device's client of custody. A successor has a new one. */
const asClient = <T>({ mesh, name, index }: Device, words: string, ...more: string[]): Promise<T> =>
  mesh.as<T>(`${name}/keys-${index}`, words, ...more);

async function identifyClient(device: Device): Promise<void> {
  const { pin } = await asClient<{ pin: string }>(device, "keys init --fast-keystore");
  if (device.setup.key === "token key") {
    device.custodyClient = pin;
    await device.look();
  }
  await asClient(device, "keys identify --tls-folder", device.path("tls"));
}

async function createKey(device: Device): Promise<void> {
  const { mesh, batch: name, index } = device;
  const custodians = mesh.validators.slice(0, 3).map(({ custodian }) => custodian);
  await mesh.as("customer", `keys create ${name} --user device:${index} --custodian`, ...custodians);
  await mesh.as("customer", `keys show ${name} --out`, device.path("key"));
  await asClient(device, `keys add ${name}`, device.path("key"));
}

export const PARTS: Readonly<Record<Case["part"], Part>> = {
  TLS: {
    use: (device, verifier) =>
      device.setup.enrolment === "ACME" ? verifier.verifyServer(device) : verifier.handshake(device),
  },

  messages: {
    async prepare(device) {
      if (!hasAgent(device.setup))
        await device.byRegistrar(`fleet export ${device.batch} --device index:${device.index}`);
    },
    async use(device, verifier) {
      await device.run("message sign --audience plant", await newContent(device), "--out", device.path("message"));
      const validator = `--validator=127.0.0.1:${device.mesh.contact.ports.main}`;
      await verifier.run(`message verify --audience plant --scope ${SCOPE}`, device.path("message"), validator);
    },
  },

  shards: {
    prepare: firstShards,
    resume: firstShards,
    refresh: generateShards,
    async use(device, verifier) {
      const [content, signature] = [await newContent(device), device.path("signature")];
      await device.run("device sign", content, "--out", signature);
      await verifier.run(
        `shards verify --device ${device.index}`,
        content,
        "--signature",
        signature,
        "--mesh",
        device.mesh.file,
      );
    },
  },

  sealing: {
    async prepare(device) {
      await firstShards(device);
      await device.run("device seal", await device.write("first", device.name), "--out", device.path("first.sealed"));
    },
    async resume(device) {
      const [sealed, opened] = [device.path("first.sealed"), device.path("opened")];
      await firstShards(device);
      expect(await failureOf(device.run("device open", sealed, "--out", opened))).to.match(/device \d+/);
      await device.byRegistrar("shards open", sealed, "--out", opened);
      await rm(sealed);
      await device.run("device seal", opened, "--out", sealed);
    },
    refresh: generateShards,
    async use(device) {
      const [content, sealed, opened] = [await newContent(device), device.path("sealed"), device.path("opened")];
      await device.run("device seal", content, "--out", sealed);
      await device.byRegistrar("shards open", sealed, "--out", opened);
      expect(await readFile(opened, "utf8")).to.equal(await readFile(content, "utf8"));
      await device.run("device open", device.path("first.sealed"), "--out", opened);
      expect(await readFile(opened, "utf8")).to.equal(device.name);
    },
  },

  "joint shards": { prepare: prepareJoint, use: useJoint },

  custody: {
    async prepare(device) {
      await identifyClient(device);
      await createKey(device);
    },
    async resume(device) {
      await identifyClient(device);
      await asClient(device, "keys add former", device.path("key"));
      expect(await failureOf(asClient(device, "keys sign former", await newContent(device)))).to.match(
        /"code":"custody-user"/,
      );
      await rm(device.path("key"));
      await createKey(device);
    },
    async use(device) {
      const content = await newContent(device);
      const { signature } = await asClient<{ signature: string }>(device, `keys sign ${device.batch}`, content);
      await device.mesh.as("customer", `keys verify ${device.batch}`, content, signature);
    },
  },

  attestation: {
    async prepare(device, verifier) {
      await setPolicy(device, verifier);
      await device.mesh.settle();
      await device.renew();
    },
    async use(device, verifier) {
      await device.run("attest run");
      await verifyRecord(device, verifier);
    },
  },
};
