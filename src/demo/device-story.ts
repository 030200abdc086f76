/** Demonstrates certificates: one device proves its identity to another offline, one renews, one is revoked. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeDrlProof } from "../ca/core/drl.js";
import type { HeadMark } from "../ca/core/head-memory.js";
import { makePresentation } from "../ca/core/presentation.js";
import { revokeDevices } from "../fleet/revocation.js";
import { withSender } from "../committee/client/ledger.js";
import { CA_PATH } from "../ca/core/paths.js";
import { readIfPresent, readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { REVOCATION_REASON } from "../base/statements/cose.js";
import type { Progress } from "../terminal/progress.js";
import { type Certified, DEVICE_SCOPE, type Fleet } from "./fleet-story.js";
import { type LocalMesh, patiently, together, until } from "../local/local-mesh.js";
import { verifyByMbedTls } from "./mbedtls-story.js";
import { whileSuspended } from "./signals.js";
import { type LampServer, authenticateInTls, enrolByEst, refuseInTls } from "./tls-story.js";
import { type Verdict, askVerifier } from "./verifier.js";

/**
 * Seconds for which the meter's revocation proof must stay valid when the offline step begins. It is more than the
 * remaining validity at which the meter would request a new proof.
 */
const PROOF_LIFE_SECONDS = 20;

export async function tellDeviceStory(local: LocalMesh, fleet: Fleet, progress: Progress): Promise<void> {
  const seen = await authenticateOffline(local, fleet, progress);
  await renew(fleet, progress);
  await together(enrolByEst(local, fleet, progress), verifyByMbedTls(local, fleet, progress));
  const lamp = await authenticateInTls(local, fleet, progress);
  await revoke(local, fleet, { seen, lamp }, progress);
}

async function authenticateOffline(local: LocalMesh, { meter, lamp }: Fleet, progress: Progress): Promise<HeadMark> {
  const { running } = local;
  return progress.step("offline", async () => {
    await until(running, "the meter has a current revocation proof", 120, async () => {
      const proof = decodeDrlProof(await patiently(() => meter.agent.drlProof()));
      return proof.head.expires - Date.now() / 1000 > PROOF_LIFE_SECONDS;
    });
    const { node, gateway, validators } = running;
    const pids = [node, gateway, ...validators].flatMap((process) => process?.pid ?? []);
    const verdict = await whileSuspended(pids, async () => {
      const challenge = randomBytes(32);
      const presentation = await meter.agent.prove(challenge, { audience: lamp.name, fresh: false });
      return askLamp(local, lamp, { presentation, challenge, seen: undefined });
    });
    if (!verdict.accepted) throw unexpected(`the lamp refused the meter: ${verdict.message}`);
    const took = `${verdict.milliseconds.toFixed(0)} ms`;
    const detail = `chain and validators stopped, the lamp verifies the meter's certificate in ${took}: accepted`;
    return { detail, value: verdict.head };
  });
}

/** Sends a presentation to the lamp: a process that has its bundle, and no network. */
async function askLamp(
  { mesh, workspace }: LocalMesh,
  lamp: Certified,
  shown: { readonly presentation: Uint8Array; readonly challenge: Uint8Array; readonly seen: HeadMark | undefined },
): Promise<Verdict> {
  const bundle = await readLimited(workspace.folder.file("devices", lamp.name, "bundle.cbor"));
  const { rootFingerprint } = mesh;
  return askVerifier({ ...shown, rootFingerprint, bundle, audience: lamp.name, scope: DEVICE_SCOPE });
}

async function renew({ lamp }: Fleet, progress: Progress): Promise<void> {
  await progress.step("renew", async () => {
    const before = await lamp.agent.certificate();
    const after = await lamp.agent.renew();
    const was = bytesToHex(before?.serial ?? new Uint8Array()).slice(0, 8);
    const is = bytesToHex(after.serial).slice(0, 8);
    return {
      detail: `the lamp renews its certificate ${was}... and gets ${is}...`,
      value: undefined,
    };
  });
}

async function revoke(
  local: LocalMesh,
  fleet: Fleet,
  { seen, lamp: server }: { readonly seen: HeadMark; readonly lamp: LampServer },
  progress: Progress,
): Promise<void> {
  const { gate, lamp, registrar } = fleet;
  const { ledger, running } = local;
  const wasRevoked = await ledger.contracts.revocations.isRevoked(gate.index);
  const begun = performance.now();
  const shown = await gate.agent.certificate();
  if (wasRevoked && shown !== undefined && shown.expires <= Date.now() / 1000) {
    const detail = "the gate was already revoked, and its certificate has expired";
    return progress.step("revoke", async () => ({ detail, value: undefined }));
  }
  await progress.step("revoke", async () => {
    if (wasRevoked) return { detail: "the gate was already revoked", value: undefined };
    // The committee may change during the request.
    const { receipt, signedAfter } = await patiently(async () => {
      const validators = await local.validators();
      return withSender(ledger.endpoint, registrar.wallet, (sender) =>
        revokeDevices(ledger, validators, sender, registrar.wallet, {
          indexes: [gate.index],
          reason: REVOCATION_REASON.keyCompromise,
        }),
      );
    });
    const detail = `the gate: signed by the committee in ${seconds(signedAfter)}, ${receipt.gasUsed} gas on the ledger`;
    return { detail, value: undefined };
  });

  await progress.step("refused", async () => {
    let code = "";
    await until(running, "the gate is refused a renewal", 60, async () => {
      code = await gate.agent.renew({ attempts: 1 }).then(
        () => "",
        (error: unknown) => (error instanceof SwarmkeepError ? error.code : String(error)),
      );
      return code === "revoked";
    });
    return { detail: `the gate requests a renewal, and the validators refuse it: ${code}`, value: undefined };
  });

  await progress.step("head", async () => {
    let verdict: Verdict | undefined;
    await until(running, "an offline verifier refuses the gate", 90, async () => {
      const proof = await proofOf(local, gate.index);
      const challenge = randomBytes(32);
      const presentation = await presentWith(local, gate, proof, challenge, lamp.name);
      verdict = await askLamp(local, lamp, { presentation, challenge, seen });
      return !verdict.accepted && verdict.code === "revoked";
    });
    const since = wasRevoked ? "" : `, ${seconds(performance.now() - begun)} after the request`;
    return { detail: `offline, the lamp refuses the gate with the next revocation head${since}`, value: undefined };
  });
  await refuseInTls(local, server, fleet, wasRevoked ? undefined : begun, progress);
}

/** Returns the newest revocation proof of any device, from a validator that responds. */
async function proofOf(local: LocalMesh, index: number): Promise<Uint8Array> {
  const validators = await local.validators();
  let last: unknown;
  for (const member of validators.members) {
    try {
      const path = `${CA_PATH.drlProof}/${index}?alg=bls`;
      return (await validators.client(member).request({ method: "GET", path })).body;
    } catch (error) {
      last = error;
    }
  }
  throw last;
}

/** Presents the gate's existing certificate with a given proof. */
async function presentWith(
  { workspace, ...local }: LocalMesh,
  device: Certified,
  drlProof: Uint8Array,
  challenge: Uint8Array,
  audience: string,
): Promise<Uint8Array> {
  const encoded = await readIfPresent(workspace.folder.file("devices", device.name, "certificate.cbor"));
  const certificate = await device.agent.certificate();
  const { trust } = await local.validators();
  if (encoded === undefined || certificate === undefined) throw unexpected(`${device.name} has no certificate`);
  const holder = await device.keystore.find(certificate.key);
  return makePresentation({
    certificate: encoded,
    drlProof,
    challenge,
    audience,
    key: certificate.key,
    externalAad: trust.externalAad,
    sign: (message) => holder.sign(message),
  });
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(1)} s`;
}

function unexpected(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "internal",
    code: "demonstration-failed",
    advice: "Report this with the logs in the data folder.",
  });
}
