/** Custodians in a process of their own, with keys from a trusted dealer: each message asks for something, and gets one answer. */
import { isEcdsa } from "../../src/custody/core/plan.js";
import { type KeyRecord, decodeRecord } from "../../src/custody/core/record.js";
import { sharedEcdsaKey, sharedKeys } from "../../test/custody/core/shared-key-fixture.js";
import { type CustodianServer, startCustodians } from "../../test/custody/client/custodian-servers.js";

/** Starts custodians in a folder for a client. */
export interface StartRequest {
  readonly folder: string;
  readonly shares: number;
  /** Pin of the client, in hexadecimal. */
  readonly client: string;
}

/** Gives each custodian the key share for its position. */
export interface KeepRequest {
  /** The encoded key record, in hex. */
  readonly record: string;
}

export interface StartedCustodian {
  readonly pin: string;
  readonly endpoint: string;
}

/** All keys have the same shares. */
export const SEED = "custody bench";

let servers: readonly CustodianServer[] = [];

async function start({ folder, shares, client }: StartRequest): Promise<StartedCustodian[]> {
  servers = await startCustodians(folder, shares, [client]);
  return servers.map(({ identity, endpoint }) => ({ pin: Buffer.from(identity.pin).toString("hex"), endpoint }));
}

async function keep(record: KeyRecord): Promise<null> {
  const { blsShares, edShares } = sharedKeys(servers.length, SEED, record.plan.threshold);
  const { kind, threshold } = record.plan;
  const ecdsa = isEcdsa(kind) ? sharedEcdsaKey(kind, servers.length, SEED, threshold) : undefined;
  const shareOf = (seat: number) => ({
    g1: blsShares.get(seat) as Uint8Array,
    ed25519: edShares.get(seat) as Uint8Array,
    ...(ecdsa && { ecdsa: ecdsa.shares.get(seat) as Uint8Array }),
  });
  await Promise.all(servers.map((one, i) => one.keep({ record, shares: new Map([[i + 1, shareOf(i + 1)]]) })));
  return null;
}

// Messages arrive only when this file runs as a child process.
process.on("message", (request: StartRequest | KeepRequest) => {
  const work = "record" in request ? keep(decodeRecord(Buffer.from(request.record, "hex"))) : start(request);
  void work.then((answer) => process.send?.(answer ?? "kept"));
});
