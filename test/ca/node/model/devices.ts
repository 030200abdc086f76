/** Steps of honest devices. */
import { meshAuthority } from "../../../../src/ca/core/x509/x509-authority.js";
import {
  enrolmentAttribute,
  makeCertificateRequest,
  renewalAttribute,
  renewedKeyProof,
} from "../../../../src/ca/core/x509/csr-proofs.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { SCOPE } from "../../../est/node/est-world.js";
import { certificateFields, facts, hex, meshId, seed, signX509 } from "../../core/fixtures.js";
import { type ClientKey, type EstMessage, clientKey, postEst } from "./est-client.js";
import { checkAnswer, checkCertificate } from "./invariants.js";
import { GRACE_SECONDS } from "./ledger.js";
import { giveCode, setRecord } from "./registrars.js";
import { watchRequest } from "./serials.js";
import type { Code, Device, Run, Step } from "./state.js";

const ADDRESS = "127.0.0.1";
const FACTORY = meshAuthority({ ...facts, meshId: seed("factory") });
/** Seconds after which neither a fast clock nor a transfer keeps a registrar's next record out. */
const PATIENCE = 180;

const LOST_ANSWERS = 0.15;

interface Attempt {
  readonly how: string;
  readonly key: ClientKey;
  readonly message: EstMessage;
  readonly code?: Code;
}

function requestOf(run: Run, { sends }: Device, { key, sign }: ClientKey, attributes: Uint8Array[] = []) {
  const commonName = sends === "the same request" ? "device" : `request ${run.unique()}`;
  return makeCertificateRequest({ commonName, key, attributes }, async (message) => sign(message));
}

/** Runs a registrar's command, and once more after a refusal. */
async function insist(run: Run, { index }: Device, command: () => Promise<boolean>): Promise<void> {
  if (await command()) return;
  await run.mesh.advance(PATIENCE);
  run.check("served", await command(), `the registrar cannot authorise device ${index}`);
}

async function enrolment(run: Run, device: Device): Promise<Attempt> {
  const { index, enrolsBy, firstKey } = device;
  const key = enrolsBy === "first-boot code" && device.sends === "a new key" ? clientKey(`${run.unique()}`) : firstKey;
  const attributes = enrolsBy === "manifest" ? [enrolmentAttribute({ ...device, scope: SCOPE })] : [];
  const [how, csr] = [`enrols by ${enrolsBy}`, await requestOf(run, device, key, attributes)];
  if (enrolsBy === "manifest") return { how, key, message: { csr } };
  if (enrolsBy === "factory key") {
    if (!device.records.get(enrolsBy)) await insist(run, device, () => setRecord(run, device, enrolsBy, "listed"));
    const certificate = signX509(deviceCertificateToSign(certificateFields({ key: key.key }), [], FACTORY));
    return { how, key, message: { csr, tls: { certificate, key } } };
  }
  const last = device.codes.at(-1);
  if (last?.state !== "open" || last.expiry < run.now + PATIENCE)
    await insist(run, device, () => giveCode(run, device));
  const code = device.codes.at(-1) as Code;
  return { how, key, code, message: { csr, auth: `${index}:${code.characters}` } };
}

async function renewal(run: Run, device: Device, current: NonNullable<Device["current"]>): Promise<Attempt> {
  const { index, renewsBy, sends } = device;
  const key = sends === "a new key" ? clientKey(`${run.unique()}`) : current.key;
  const how = `renews by ${renewsBy} with ${sends}`;
  if (renewsBy !== "gateway") {
    return { how, key, message: { csr: await requestOf(run, device, key), operation: renewsBy, tls: current } };
  }
  const proof = renewedKeyProof(meshId, index, decodeDeviceCertificate(current.certificate).serial, key.key);
  const csr = await requestOf(
    run,
    device,
    key,
    key === current.key ? [] : [renewalAttribute(await current.key.sign(proof))],
  );
  return { how, key, message: { csr, operation: "simplereenroll", forwarded: current.certificate } };
}

/** Has a device ask an honest member for a certificate. It leaves one serial of each period's quota to replays. */
export async function ask(run: Run, device: Device, member = run.one(run.honest)): Promise<void> {
  const { index, fleet, current, requests } = device;
  const { ledger } = run.mesh;
  if (requests.filter(({ period }) => period === ledger.periodOf(index)).length >= fleet.quota - 1) return;
  const renewsUntil = Math.max(
    (current?.expires ?? 0) + GRACE_SECONDS,
    Number(device.records.get("late renewal") ?? 0),
  );
  const renews = current !== undefined && run.now + PATIENCE < renewsUntil;
  const { how, key, message, code } = await (renews ? renewal(run, device, current) : enrolment(run, device));
  await run.spread();
  const isFresh = message.tls !== undefined || code !== undefined || (renews && key !== current.key);
  let causeOf = watchRequest(run, device, member, isFresh);
  requests.push({ ...message, period: ledger.periodOf(index) });
  device.keys.add(hex(key.key.bytes));
  const seen = run.signingMessages.length;
  let answer = await postEst(await run.mesh.portOf(member), ADDRESS, message);
  device.forwarded.push(...run.signingMessages.slice(seen, seen + 1));
  run.note(`device ${index} ${how} at ${member}: ${typeof answer === "string" ? answer : "done"}`);
  if (typeof answer !== "string" && run.chance(LOST_ANSWERS)) {
    checkCertificate(run, device, answer, code);
    await run.mesh.advance(run.one([1, 80]));
    const other = run.one(run.honest.filter((one) => one !== member));
    // The certificate exists, so no replay excuses a refusal to repeat it.
    causeOf = () => undefined;
    answer = await postEst(await run.mesh.portOf(other), ADDRESS, message);
    run.note(`the answer is lost, and the device asks ${other}: ${typeof answer === "string" ? answer : "done"}`);
  }
  checkAnswer(run, device, { how, key, isFresh, cause: causeOf() }, answer);
  if (code !== undefined) code.state = "shown";
  if (typeof answer === "string") return;
  if (device.contested !== undefined) device.contested.isServed = true;
  device.current = { certificate: answer, key, expires: checkCertificate(run, device, answer, code).expires };
}

export const DEVICE_STEPS = {
  ask,
  async reset(run, device) {
    run.note(`device ${device.index} loses its certificate`);
    device.current = undefined;
    await ask(run, device);
  },
} satisfies Record<string, Step>;
