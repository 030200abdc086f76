/**
 * Demonstrates attestation: a kiosk has its certificate and its shards because the committee judges what its machine boots. When it
 * boots something else, it loses both by itself, and gets them back after a repair.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import type { Agent } from "../device/agent.js";
import { readDelivery, readShardRoot } from "../ca/client/provisioning/keystore.js";
import { initDevice, openDevice } from "../device/open.js";
import { readDeviceFiles, readProvisioning } from "../device/store.js";
import { setAppraisalPolicy } from "../attestation/client/attestation-log.js";
import { decodePolicy } from "../attestation/evidence/policy.js";
import { formatPolicyFile } from "../attestation/evidence/policy-file.js";
import { writeAtomically } from "../base/runtime/atomic-file.js";
import { readDeliveredTrust } from "../ca/client/provisioning/delivered-keys.js";
import { provisionBatch, range, writeProvisioning } from "../fleet/factory.js";
import { nextBase, registerFleet } from "../fleet/registrar.js";
import { batchesFolder } from "../fleet/registrar-folder.js";
import { withSender } from "../committee/client/ledger.js";
import { openMaster } from "../shards/client/registrar/shard-master.js";
import { generateShards } from "../shards/client/registrar/shard-runs.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../base/statements/cose.js";
import type { Progress } from "../terminal/progress.js";
import { type Page, sayParagraph } from "./chapters.js";
import { BATCH, nameDevices } from "./names.js";
import { type DemoMachine, createDemoMachine } from "./demo-machine.js";
import { DEVICE_SCOPE, FLEET_POLICY, type Fleet } from "./fleet-story.js";
import { type LocalMesh, type Running, patiently, until } from "../local/local-mesh.js";
import { ORDER } from "./shard-story.js";
import type { Workspace } from "../local/workspace.js";
import { deviceRoot } from "../shards/keys/derivation.js";

const POLICY_FILE = "kiosk-policy.json";
const NAME = "kiosk";

/** Creates the kiosk's machine, which takes a few seconds for the keys of a TPM. */
export function createKiosk({ folder }: Workspace, { closers }: Running): Promise<DemoMachine> {
  const machine = createDemoMachine(folder.file(`${NAME}-machine`));
  // Ignore a creation error here: the attestation demo reports it.
  const created = machine.catch(() => undefined);
  closers.push(async () => (await created)?.off());
  return machine;
}

export async function tellAttestationStory(
  local: LocalMesh,
  { registrar }: Fleet,
  creating: Promise<DemoMachine>,
  progress: Progress,
): Promise<Page | undefined> {
  const { running, mesh } = local;
  if (mesh.attestationLog === undefined) {
    return void progress.say("  Attestation is left out: this mesh was founded without an attestation log.");
  }
  const machine = await creating;
  if (machine.caveat !== undefined) sayParagraph(progress, machine.caveat);
  await machine.boot("good");
  const agent = await progress.step("policy", async () => {
    const value = await registerKiosk(local, registrar, machine);
    return { detail: "the registrar registers a kiosk, and on the ledger what its machine has to boot", value };
  });
  const shards = await agent.shards();
  const rebuild = (): Promise<void> => shards.withSeed(() => undefined);

  await progress.step("attested", async () => {
    await untilDone(running, "the kiosk is certified", () => agent.enrol());
    await untilDone(running, "the kiosk gets its shards", rebuild);
    return {
      detail: `the kiosk gets certificate and shards for ${machine.evidence}`,
      value: undefined,
    };
  });
  await progress.step("changed", async () => {
    await machine.boot("changed");
    await untilDone(running, "the changed kiosk is refused", () => agent.renew(), ["not-attested"]);
    await untilDone(running, "a revocation head lists the kiosk", () => agent.drlProof(), ["revoked"]);
    // Delete the cached shards, so that the kiosk has to ask the holders.
    await rm(local.workspace.folder.file("devices", NAME, "shards.cbor"), { force: true });
    await untilDone(running, "holders refuse the kiosk", rebuild, ["on-hold", "too-few-shards"]);
    return {
      detail: "it boots another boot loader: the ledger puts it on hold, without certificate and shards",
      value: undefined,
    };
  });
  await progress.step("repaired", async () => {
    await machine.boot("good");
    await untilDone(running, "the repaired kiosk is certified", () => agent.renew());
    await untilDone(running, "the repaired kiosk gets its shards", rebuild);
    return { detail: "it boots the approved one again, and has both back", value: undefined };
  });
  return { shows: "The kiosk's attestation records", path: `/attestation/${agent.provisioning.index}` };
}

/** Returns the arguments of `attest verify` for the kiosk's record. */
export async function kioskRecord({ workspace: { folder } }: LocalMesh): Promise<string[]> {
  const { provisioning } = await readDeviceFiles(folder.file("devices", NAME));
  const record = folder.file("devices", NAME, "attestation.cbor");
  return [record, "--device", String(provisioning.index), "--policy", folder.file(POLICY_FILE)];
}

/** Returns the code of the refusal; empty if there is none. */
async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
    return "";
  } catch (error) {
    if (error instanceof SwarmkeepError) return error.code;
    throw error;
  }
}

/** Retries `work` until it ends with one of the given codes, since members may lag behind or be in a handover. */
async function untilDone(
  running: Running,
  what: string,
  work: () => Promise<unknown>,
  codes: readonly string[] = [""],
): Promise<void> {
  let code = "";
  const isDone = async (): Promise<boolean> => codes.includes((code = await codeOf(work())));
  await until(running, what, 120, isDone, async () => code);
}

/** Registers a fleet of one device with policy and shards, and opens the device. */
async function registerKiosk(local: LocalMesh, registrar: Fleet["registrar"], machine: DemoMachine): Promise<Agent> {
  const { workspace, ledger, mesh, running } = local;
  const { passphrase } = workspace;
  const { wallet, sealer, folder } = registrar;
  const { certificatePeriodSeconds } = await ledger.contracts.anchor.parameters();
  const validators = (await local.validators()).members.map(({ endpoint }) => endpoint);
  const context = {
    mesh,
    ...(await readDeliveredTrust(ledger)),
    periodSeconds: Number(certificatePeriodSeconds),
    validators,
  };
  const base = await nextBase(ledger);
  const master = await openMaster(registrar);
  try {
    const made = await provisionBatch(join(batchesFolder(registrar), `${BATCH.kiosk}${base}`), {
      ...context,
      lots: [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }],
      base,
      deviceClass: 0,
      scope: DEVICE_SCOPE,
      lifetimeSeconds: FLEET_POLICY.maximumLifetime,
      accounts: [],
      devicePassphrase: passphrase,
      sealer,
      deviceCost: LIGHT_KDF,
      deliveries: 1,
      shardRoot: (meshId, device) => deviceRoot(master, meshId, device),
    });
    await nameDevices(made, [NAME]);
    await withSender(ledger.endpoint, wallet, async (sender) => {
      const { batch, fleetId } = await registerFleet(ledger, sender, made, { policy: FLEET_POLICY });
      await writeProvisioning(batch.file, await batch.records(), batch.facts, context, range(1));
      await setAppraisalPolicy(ledger, sender, fleetId, machine.policy);
      await writeAtomically(workspace.folder.file(POLICY_FILE), formatPolicyFile(decodePolicy(machine.policy)));
      const nowSeconds = (): number => Math.floor(Date.now() / 1_000);
      const shardFolder = await folder.folder("shards");
      const places = { folder: shardFolder, batches: batchesFolder(registrar) };
      const generator = { ledger, sender, wallet, sealer, ...places, source: master, nowSeconds };
      await patiently(() => generateShards(generator, { ...ORDER, fleetId }));
    });
    const delivered = (name: string): string => made.file("devices", "0", name);
    const secret = await readDelivery(delivered, passphrase);
    const shardRoot = await readShardRoot(delivered, passphrase);
    const path = workspace.folder.file("devices", NAME);
    // Remove the kiosk of an earlier start, whose TPM no longer exists.
    await rm(path, { recursive: true, force: true });
    await initDevice(path, passphrase, await readProvisioning(delivered("provisioning.json")), secret, {
      cost: LIGHT_KDF,
      shardRoot,
    });
    const { agent } = await openDevice(path, passphrase, { evidence: machine.settings });
    running.closers.push(() => agent.close());
    return agent;
  } finally {
    await master.close();
  }
}
