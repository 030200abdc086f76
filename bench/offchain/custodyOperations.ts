/**
 * Operations with keys in custody by their client, as multiples of the least time that they can take: two round trips to the slowest of the
 * fastest custodians that it needs: t, or 2t - 1 with ECDSA. All custodians share one thread, and the client has another.
 */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { type Custodian, type KeyKind, isEcdsa, signersOf } from "../../src/custody/core/plan.js";
import { type KeyRecord, encodeRecord } from "../../src/custody/core/record.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import type { CustodianClient } from "../../src/custody/client/custodian-client.js";
import { newKeyOf } from "../../src/custody/client/new-key.js";
import { openData, sealData } from "../../src/custody/client/sealed-data.js";
import { sharedEcdsaKey, sharedKeys } from "../../test/custody/core/shared-key-fixture.js";
import { recordKeys } from "../../test/custody/core/custodians.js";
import { keysClient } from "../../test/custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../test/base/runtime/scratch.js";
import type { OffchainFigure } from "../figure.js";
import { timeRatio } from "../ratio.js";
import { type KeepRequest, SEED, type StartRequest, type StartedCustodian } from "./custodian-process.js";
import { type Link, openLink } from "./delayed-link.js";
import { processorTime } from "./processor-time.js";

/** Operations of one size take the same number of shares. ECDSA cannot have 14 of 21: with 7, it takes 13. */
const SIZES = [
  { threshold: 3, shares: 5, operations: ["Sign", "Decrypt", "Derive"] },
  { threshold: 14, shares: 21, operations: ["Sign", "Decrypt", "Derive"] },
  { threshold: 3, shares: 5, operations: ["P256Sign", "Secp256k1Sign"] },
  { threshold: 7, shares: 21, operations: ["P256Sign", "Secp256k1Sign"], isOnlyDelayed: true },
] as const;
type Size = (typeof SIZES)[number];

const neededOf = ({ threshold, operations }: Size): number =>
  signersOf({ kind: OPERATIONS[operations[0]].kind, threshold });

/** Prepares an operation that can be repeated. The client verifies each result. */
const OPERATIONS: Record<
  "Sign" | "Decrypt" | "Derive" | "P256Sign" | "Secp256k1Sign",
  { readonly kind: KeyKind; prepare(client: CustodianClient, record: KeyRecord): Promise<() => Promise<unknown>> }
> = {
  Sign: { kind: "ed25519", prepare: async (client, record) => () => client.sign(record, randomBytes(32)) },
  Decrypt: {
    kind: "x25519",
    async prepare(client, record) {
      const sealed = await sealData(record, randomBytes(32));
      return () => openData(client, record, sealed);
    },
  },
  Derive: { kind: "prf", prepare: async (client, record) => () => client.evaluate(record, randomBytes(32)) },
  P256Sign: {
    kind: "p256",
    prepare: async (client, record) => () => client.signEcdsa(record, { message: randomBytes(32) }),
  },
  // Signs a raw digest, as Ethereum does. Node's OpenSSL API cannot verify such signatures.
  Secp256k1Sign: {
    kind: "secp256k1",
    prepare: async (client, record) => () => client.signEcdsa(record, { digest: randomBytes(32) }),
  },
};
type Operation = keyof typeof OPERATIONS;

/** Round trips between the client and a custodian, from the nearest to the farthest. */
const NEAREST_MILLISECONDS = 10;
const FARTHEST_MILLISECONDS = 200;
const ROUND_TRIPS = 2;

const CUSTODIANS = fileURLToPath(new URL("custodian-process.js", import.meta.url));

interface Setting {
  readonly client: CustodianClient;
  readonly records: ReadonlyMap<Operation, KeyRecord>;
  /** A bare request to the slowest of the fastest custodians that an operation needs. */
  request(): Promise<unknown>;
  /** Returns the CPU time of the client and all custodians, in milliseconds. */
  processorTime(): Promise<number>;
}

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean => exitCode !== null || signalCode !== null;

async function ask<Answer>(child: ChildProcess, request: StartRequest | KeepRequest): Promise<Answer> {
  child.send(request);
  const [answer] = (await Promise.race([once(child, "message"), once(child, "exit")])) as [Answer];
  if (hasEnded(child)) throw new Error("the process of the custodians has ended");
  return answer;
}

/** @param isDelayed whether custodians are far away, in an order that the client has to find out */
async function withCustodians<T>(size: Size, isDelayed: boolean, work: (setting: Setting) => Promise<T>): Promise<T> {
  const { threshold, shares } = size;
  const folder = await scratchFolder();
  const access = await keysClient(join(folder, "client"));
  const { custodians: client, pin } = access;
  const child = fork(CUSTODIANS);
  const links: Link[] = [];
  try {
    const started = await ask<StartedCustodian[]>(child, { folder, shares, client: pin });
    // 5 and 21 have no common factor with 4, so that each place is taken once.
    const places = started.map((_, i) => (4 * i + 2) % shares);
    const step = (FARTHEST_MILLISECONDS - NEAREST_MILLISECONDS) / (shares - 1);
    const custodians: Custodian[] = [];
    for (const [i, one] of started.entries()) {
      const custodian = { pin: Buffer.from(one.pin, "hex"), endpoint: one.endpoint, shares: 1 };
      if (isDelayed) {
        const roundTrip = NEAREST_MILLISECONDS + step * (places[i] as number);
        const link = await openLink(parseEndpoint(one.endpoint), roundTrip);
        links.push(link);
        custodians.push({ ...custodian, endpoint: link.endpoint });
      } else custodians.push(custodian);
    }
    const keys = recordKeys(sharedKeys(shares, SEED, threshold));
    const give = async (kind: KeyKind): Promise<KeyRecord> => {
      const customer = access.folder.identity.pin;
      const fresh = { keyId: randomBytes(16), version: 1, nonce: randomBytes(16), previous: null, customer };
      const approvers = [1, 2].map((byte) => new Uint8Array(32).fill(byte));
      const { policy } = newKeyOf({ custodians: [], approvers }, customer);
      const ecdsa = isEcdsa(kind) && { ecdsa: sharedEcdsaKey(kind, shares, SEED, threshold).commitments };
      const record = { plan: { kind, threshold, custodians, policy, ...fresh }, keys: { ...keys, ...ecdsa } };
      await ask(child, { record: Buffer.from(encodeRecord(record)).toString("hex") });
      return record;
    };
    const records = new Map<Operation, KeyRecord>();
    for (const name of size.operations) records.set(name, await give(OPERATIONS[name].kind));
    const last = custodians[places.indexOf(neededOf(size) - 1)] as Custodian;
    return await work({
      client,
      records,
      request: () => client.status(last, randomBytes(16)),
      processorTime: async () => (await processorTime(process.pid)) + (await processorTime(child.pid as number)),
    });
  } finally {
    access.close();
    for (const link of links) link.close();
    child.kill();
    if (!hasEnded(child)) await once(child, "exit");
    await removeScratchFolders();
  }
}

async function repeat(count: number, work: () => Promise<unknown>): Promise<void> {
  for (let i = 0; i < count; i++) await work();
}

const sizeName = ({ threshold, shares }: Size): string => `${threshold}of${shares}`;
const floorName = (operation: Operation, size: Size, isDelayed: boolean): string =>
  `custody${operation}OverFloor${sizeName(size)}${isDelayed ? "" : "Loopback"}`;
const rateName = (operation: Operation, size: Size): string => `custody${operation}sPerSecond${sizeName(size)}`;

const RATE_COUNT = 40;

async function measure(size: Size, isDelayed: boolean): Promise<Record<string, number>> {
  return withCustodians(size, isDelayed, async ({ client, records, request, processorTime: used }) => {
    const values: Record<string, number> = {};
    for (const [name, record] of records) {
      const once = await OPERATIONS[name].prepare(client, record);
      const ratio = await timeRatio({
        measured: (count) => repeat(count, once),
        unit: (count) => repeat(ROUND_TRIPS * count, request),
        count: isDelayed ? 2 : 4,
        turns: isDelayed ? 9 : 15,
      });
      values[floorName(name, size, isDelayed)] = ratio;
      if (isDelayed) continue;
      const before = await used();
      await repeat(RATE_COUNT, once);
      values[rateName(name, size)] = (1_000 * RATE_COUNT) / ((await used()) - before);
    }
    return values;
  });
}

const common = { best: undefined, source: undefined } as const;
const WORDS = {
  Sign: "an Ed25519 signature",
  Decrypt: "an X25519 decryption",
  Derive: "a derived key",
  P256Sign: "an ECDSA signature on P-256",
  Secp256k1Sign: "an ECDSA signature on secp256k1",
} as const;

export const custodyOperations: readonly OffchainFigure[] = SIZES.flatMap((size) =>
  ("isOnlyDelayed" in size ? [true] : [true, false]).flatMap((isDelayed) =>
    size.operations.flatMap((operation: Operation): OffchainFigure[] => {
      const { threshold, shares } = size;
      const by = `${WORDS[operation]} by ${neededOf(size)} of ${shares} custodians${neededOf(size) === threshold ? "" : `, with a threshold of ${threshold}`}`;
      const where = isDelayed
        ? `${NEAREST_MILLISECONDS} to ${FARTHEST_MILLISECONDS} ms away`
        : "on loopback, all custodians on one thread";
      const floor: OffchainFigure = {
        ...common,
        operation: floorName(operation, size, isDelayed),
        unit: `x two bare requests to the slowest of the ${neededOf(size)} nearest: ${by}, ${where}`,
        goal: isDelayed ? 1.3 : undefined,
        measure: () => measure(size, isDelayed),
      };
      const rate: OffchainFigure = {
        ...common,
        operation: rateName(operation, size),
        unit: `operations for each second of processor time of the client and all custodians: ${by}`,
        goal: undefined,
        measure: () => measure(size, isDelayed),
      };
      return isDelayed ? [floor] : [floor, rate];
    }),
  ),
);
