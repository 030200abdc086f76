/** Revokes one in a hundred of a million devices on a running mesh, and measures its lists, its bundle and its explorer. */
import { readFile } from "node:fs/promises";

import { httpRequest } from "../../src/base/net/http-request.js";
import { REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { partsToRevoke, revokeDevices } from "../../src/fleet/revocation.js";
import { decodeDrlProof, drlPosition, isListed } from "../../src/ca/core/drl.js";
import { decodeCrlTwin } from "../../src/issuer/core/crl-twin.js";
import { TWIN_PATH } from "../../src/issuer/core/twin-api.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { certificateSerial } from "../../src/ca/core/certificate.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { startExplorerProcess } from "../../src/local/explorer-process.js";
import { type LocalMesh, patiently, until } from "../../src/local/local-mesh.js";
import { grantRegistrar } from "../../src/local/registrar.js";
import { retry } from "../../src/base/runtime/retry.js";
import { silent } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";

export const REVOKED_EVERY = 100;
const MAXIMUM_SECONDS = 600;
const MAXIMUM_BYTES = 64 << 20;

export const onePercentOf = (devices: number): number[] =>
  Array.from({ length: Math.ceil(devices / REVOKED_EVERY) }, (_, i) => i * REVOKED_EVERY);

/** Returns the highest resident memory of a process so far. Linux only. */
export async function peakMegabytes(pid: number): Promise<number> {
  return (Number(/^VmHWM:\s+(\d+) kB$/m.exec(await readFile(`/proc/${pid}/status`, "utf8"))?.[1]) * 1024) / 1e6;
}

/** Repeats a request until the first validator answers it, and `isWanted` accepts the answer. */
export async function fetched(
  local: LocalMesh,
  path: string,
  isWanted: (body: Uint8Array) => boolean = () => true,
): Promise<Uint8Array> {
  const validators = await local.validators();
  const { listening } = local.running.validators.find(({ name }) => name === "validator 1")?.ready ?? {};
  const member = validators.members.find((one) => one.endpoint === listening);
  if (member === undefined) throw new Error("the first validator is not in the committee");
  const ask = async (): Promise<Uint8Array> => {
    const request = { method: "GET", path, maximumAnswerBytes: MAXIMUM_BYTES } as const;
    const { body } = await validators.client(member).request(request);
    if (isWanted(body)) return body;
    throw new Error(`${path} is outdated`);
  };
  return retry(ask, { milliseconds: 1000 * MAXIMUM_SECONDS, delayAfter: () => 1_000 });
}

export async function revokeAll(local: LocalMesh, indexes: readonly number[]): Promise<void> {
  const { ledger } = local;
  const registrar = await grantRegistrar(local, [], silent);
  const { wallet } = registrar;
  await withSender(ledger.endpoint, wallet, async (sender) => {
    for (const part of partsToRevoke(indexes)) {
      const request = { indexes: part, reason: REVOCATION_REASON.keyCompromise };
      await patiently(async () => revokeDevices(ledger, await local.validators(), sender, wallet, request));
    }
  }).finally(() => registrar.close());
}

/** Returns a function that searches a list for a device's first serial of a period. */
export function listsDevice({ mesh }: LocalMesh, index: number, period: number): (list?: Uint8Array) => boolean {
  // Skip the first bytes, because a DER INTEGER omits leading zeros.
  const serial = certificateSerial({ meshId: mesh.meshId, index, period, k: 0 }).subarray(2);
  return (list = new Uint8Array()) => Buffer.from(list).includes(Buffer.from(serial));
}

/** Returns the last revoked device, and the figures of the lists. */
export async function revokeOnePercent(
  local: LocalMesh,
  devices: number,
  period: number,
): Promise<{ last: number; figures: Record<string, number> }> {
  const indexes = onePercentOf(devices);
  await revokeAll(local, indexes);
  const last = indexes.at(-1) as number;
  const hasLast = listsDevice(local, last, period);
  const begun = performance.now();
  const secondsUntil = (path: string, isWanted: (body: Uint8Array) => boolean): Promise<number> =>
    fetched(local, path, isWanted).then(() => (performance.now() - begun) / 1000);
  const [proofSeconds1M1pct, crlSeconds1M1pct, crlTwinSeconds1M1pct] = await Promise.all([
    secondsUntil(`${CA_PATH.drlProof}/${last}?alg=bls`, (body) =>
      isListed(decodeDrlProof(body).word, drlPosition(last).bit),
    ),
    secondsUntil(CA_PATH.crl, hasLast),
    secondsUntil(`${TWIN_PATH.list}1.crl`, (body) => hasLast(decodeCrlTwin(body).encodedEntries)),
  ]);
  await fetched(local, TWIN_PATH.allLists);
  const bundleBytes1M1pct = (await fetched(local, CA_PATH.bundle)).length;
  return { last, figures: { proofSeconds1M1pct, crlSeconds1M1pct, crlTwinSeconds1M1pct, bundleBytes1M1pct } };
}

/** Starts an explorer, and requests once each answer that depends on devices or revocations. */
export async function explorerFigures(local: LocalMesh, last: number): Promise<Record<string, number>> {
  const { url, pid } = await startExplorerProcess(local.workspace, local.running, silent);
  const get = async (path: string): Promise<string> => {
    const limits = { maximumBytes: MAXIMUM_BYTES, milliseconds: 60_000 };
    const { status, body } = await httpRequest(`${url}/api/${path}`, limits);
    if (status !== 200) throw new Error(`the explorer answers ${path} with ${status}: ${body.toString("utf8")}`);
    return body.toString("utf8");
  };
  const shows = async (): Promise<boolean> =>
    (await get("revocation")).includes(`"revoked":${last / REVOKED_EVERY + 1}`);
  await until(local.running, "the explorer counts all revoked devices", 60, shows);
  const paths = [
    "overview",
    "fleets",
    "fleets/1",
    "fleet-totals",
    `devices/${last}`,
    "events",
    "transactions",
    "trends",
    ...["changes", "changes?fleet=1", `changes?q=${last}`, `proofs/${last}`].map((path) => `revocation/${path}`),
  ];
  let slowest = 0;
  for (const path of paths) {
    const before = await processorTime(pid);
    await get(path);
    const took = (await processorTime(pid)) - before;
    console.error(`explorer: ${path} in ${took.toFixed(0)} ms`);
    slowest = Math.max(slowest, took);
  }
  return { explorerMilliseconds1M1pct: slowest, explorerMegabytes1M1pct: await peakMegabytes(pid) };
}
