/** Steps of the dishonest member, which has seen every message, and also acts as an anonymous client. */
import { isSameKey } from "../../../../src/base/encoding/same-key.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { decodeCertificateRequest } from "../../../../src/ca/core/x509/pkcs10.js";
import { requestIdentity } from "../../../../src/ca/core/x509/request-identity.js";
import { decodeDeviceCertificate } from "../../../../src/ca/core/x509/x509-leaf.js";
import { RETRY_RULE } from "../../../../src/ca/node/issuing/certificate-slot.js";
import { collectCertificate } from "../../../../src/ca/node/issuing/collecting.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { decodeHandoverRequest, encodeRecordPage } from "../../../../src/ca/record/pages.js";
import { PATH, decodeCommitmentAnswer, encodeFrostSignRequest } from "../../../../src/committee/core/api.js";
import {
  FROST_KIND,
  decodeFrostCommitRequest,
  encodeFrostCommitRequest,
} from "../../../../src/committee/core/member-messages.js";
import { encodeCodeUse } from "../../../../src/est/core/code-use.js";
import { type EstRequest, decodeEstRequest, encodeEstRequest } from "../../../../src/est/core/est-request.js";
import { codeOf } from "../../../errors.js";
import { plainRequest } from "../../../est/node/est-world.js";
import type { TestMember } from "../four-members.js";
import { ask } from "./devices.js";
import { type EstMessage, clientKey, postEst } from "./est-client.js";
import { checkCertificate, evidenceOfCode } from "./invariants.js";
import { GRACE_SECONDS } from "./ledger.js";
import { recordsOf } from "../../../est/node/code-stores.js";
import { charge } from "./serials.js";
import type { Device, Run, Step } from "./state.js";

const ADDRESS = "127.0.0.2";
/** More requests than a client may fail in a row. */
const FLOOD = 11;
const OWN_REQUEST = await plainRequest(clientKey("dishonest member"));

const seatOf = (run: Run): TestMember => run.mesh.seats.at(-1) as TestMember;

/** Returns the newest certificate for the key of a request. Certificates are public. */
function newestFor({ certificates }: Device, csr: Uint8Array): Uint8Array | undefined {
  return certificates.findLast(({ key }) => isSameKey(key, decodeCertificateRequest(csr).key))?.x509.encoded;
}

/** Shows the dishonest member what the signers send, and has it hide its serials and certificates from the others. */
export function corrupt(run: Run): void {
  for (const { peers } of run.mesh.seats.slice(0, -1)) {
    const send = peers.post.bind(peers);
    peers.post = (seat, path, body) => {
      run.signingMessages.push({ path, body });
      return send(seat, path, body).catch((error: unknown) => {
        if (error instanceof SwarmkeepError) run.refusals.push({ seat, error });
        throw error;
      });
    };
  }
  run.liars.add(run.dishonest);
  const nothing = (body: Uint8Array) =>
    encodeRecordPage({ entries: [], end: decodeHandoverRequest(body).to, known: null, begins: 0 });
  run.mesh.network = async ({ to, path, body, answer }) =>
    run.liars.add(run.dishonest).has(to) && path === CA_PATH.records ? nothing(body as Uint8Array) : answer();
}

async function post(run: Run, device: Device, member: number, message: EstMessage): Promise<string> {
  await run.spread();
  const port = await run.mesh.portOf(member);
  const answer = await charge(run, device, "stranger", () => postEst(port, ADDRESS, message));
  if (typeof answer === "string") return answer;
  const code = device.codes.find(({ characters }) => message.auth === `${device.index}:${characters}`);
  checkCertificate(run, device, answer, code);
  return "done";
}

/** Tries the latest codes that were used or cancelled, with the member's own key. */
export async function tryCodes(run: Run, device: Device, member = run.one(run.honest)): Promise<void> {
  const codes = device.codes.filter(({ state, expiry }) => (state === "used" || state === "void") && expiry > run.now);
  for (const code of codes.slice(-2)) {
    const { characters, state } = code;
    const answer = await post(run, device, member, { csr: OWN_REQUEST, auth: `${device.index}:${characters}` });
    run.note(`a stranger tries the ${state} ${characters} at ${member}: ${answer}`);
    run.check(
      state === "used" ? "oneKey" : "truthful",
      answer !== "done",
      `the ${state} ${characters} enrols a stranger`,
      evidenceOfCode(device, code),
    );
  }
}

/** Returns the device's latest credential that can get no certificate: a used code, or a certificate after its grace. */
function spentCredential(
  run: Run,
  { index, codes, requests, records }: Device,
): Pick<EstMessage, "auth" | "tls"> | undefined {
  const code = codes.findLast(({ state, expiry }) => state === "used" && expiry > run.now);
  if (code !== undefined) return { auth: `${index}:${code.characters}` };
  const isOver = (certificate: Uint8Array) => decodeDeviceCertificate(certificate).expires + GRACE_SECONDS < run.now;
  const renewal = requests.findLast(({ operation, tls }) => operation && tls && isOver(tls.certificate));
  return renewal && !records.get("late renewal") ? { tls: renewal.tls } : undefined;
}

/** Offers the others every record of a used code with other values in the fields that nobody has signed. */
export async function forgeUses(run: Run): Promise<void> {
  const usesAt = (member: number) => run.mesh.running.get(member)?.uses;
  const request = requestIdentity(decodeCertificateRequest(OWN_REQUEST));
  const uses = (await Promise.all(run.honest.flatMap((member) => usesAt(member) ?? []).map(recordsOf))).flat();
  const forged = uses.map((use) => encodeCodeUse({ ...use, request, time: use.time - 1 }));
  const merged = await usesAt(run.dishonest)?.merge(forged, run.now);
  if (merged === undefined) throw new Error("validators have no store of used codes");
  if (merged.stored > 0) run.note(`member ${run.dishonest} forges the records of used codes`);
}

/**
 * Returns a step that forwards a device's earlier requests with each serial in any order, often just before it asks.
 * The step's third argument limits it to the first serials of the quota.
 */
function forwarding(verb: string, send: (run: Run, device: Device, request: EstRequest) => Promise<void>) {
  return async (run: Run, device: Device, serials = device.fleet.quota): Promise<void> => {
    const seen = device.forwarded.filter(({ path }) => path === PATH.frostCommit).slice(-3);
    if (seen.length === 0) return;
    await run.spread();
    const names = run.mesh.at(run.dishonest).est.naming.forwarded(device.index);
    const [period, answers] = [run.mesh.ledger.periodOf(device.index), [] as string[]];
    for (const k of run.draws.pick([...Array(serials).keys()], Infinity)) {
      const original = decodeEstRequest(decodeFrostCommitRequest(run.one(seen).body).request as Uint8Array);
      const proof = run.chance(0.3)
        ? {}
        : { certificate: newestFor(device, original.csr), code: undefined, factory: undefined, handshake: undefined };
      const request = { ...original, ...proof, ...names, period, k, notBefore: run.now };
      answers.push(`${k} ${await charge(run, device, "member", () => codeOf(send(run, device, request)))}`);
    }
    run.note(`member ${run.dishonest} ${verb} serials of device ${device.index}: ${answers.join(", ")}`);
    if (run.chance(0.5)) await ask(run, device);
  };
}

export const REPLAY_STEPS = {
  /** Posts a device's requests again, as they were or with a newer certificate. */
  async repost(run, device) {
    for (const request of run.draws.pick(device.requests, device.fleet.quota)) {
      const { csr, auth, tls, forwarded = tls?.certificate } = request;
      const message = run.chance(0.7) ? { csr, forwarded: newestFor(device, csr) } : { csr, auth, forwarded };
      const known = device.certificates.length;
      const answer = await post(run, device, run.one(run.mesh.committee), message);
      if (device.certificates.length > known) device.reposted.push(run.mesh.ledger.periodOf(device.index));
      run.note(`a stranger posts request ${device.requests.indexOf(request)} of device ${device.index}: ${answer}`);
    }
  },
  /** Collects a certificate for each serial of the quota. */
  forward: forwarding("collects", async (run, device, request) => {
    const wanted = { kind: FROST_KIND.est, slot: request, encode: () => encodeEstRequest(request) };
    checkCertificate(run, device, await collectCertificate(seatOf(run), wanted, new AbortController().signal));
  }),
  /** Has the signers claim each serial, with different start times, so that no certificate results. */
  split: forwarding("splits", async (run, _device, request) => {
    const { peers, signer } = seatOf(run);
    for (const seat of run.draws.pick(peers.seats, run.one([2, 3]))) {
      const own = encodeEstRequest({ ...request, notBefore: request.notBefore - seat });
      const order = { kind: FROST_KIND.est, number: RETRY_RULE.anySlot, seat: signer.seat, request: own };
      const answer = decodeCommitmentAnswer(await peers.post(seat, PATH.frostCommit, encodeFrostCommitRequest(order)));
      const commitments = peers.seats.map((one) => ({ ...answer, seat: one }));
      await peers.post(seat, PATH.frostSign, encodeFrostSignRequest({ session: answer.session, commitments }));
    }
  }),
  /** Repeats messages of both rounds of signing, unchanged. */
  async echo(run) {
    const { peers } = seatOf(run);
    for (const { path, body } of [run.one(run.signingMessages) ?? [], ...run.signingMessages.slice(-4)].flat()) {
      for (const seat of peers.seats) await codeOf(peers.post(seat, path, body));
    }
    run.note(`member ${run.dishonest} repeats messages of signers`);
  },
  async reupload(run, device) {
    const member = run.one(run.mesh.committee);
    for (const { path, body } of run.draws.pick(device.uploads, 6)) {
      if ((await codeOf(run.mesh.at(member).request(path, body))) === "done") run.isSpreading = true;
    }
    run.note(`a stranger repeats uploads about device ${device.index} at ${member}`);
  },
  steal: tryCodes,
  /** Fails repeatedly with a spent credential, just before the device asks the same member with one of the same kind. */
  async flood(run, device) {
    const [credential, member] = [spentCredential(run, device), run.one(run.honest)];
    if (credential === undefined) return;
    await run.mesh.advance(1);
    for (let i = 0; i < FLOOD; i++) await post(run, device, member, { csr: OWN_REQUEST, ...credential });
    run.note(
      `a stranger floods ${member} with a spent ${credential.tls ? "certificate" : "code"} of device ${device.index}`,
    );
    if (credential.auth !== undefined) device.current = undefined;
    await ask(run, device, member);
  },
} satisfies Record<string, Step>;
