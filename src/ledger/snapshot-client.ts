/**
 * Fetches the newest snapshot that the committee has signed, from any member of the committee in office. The only trusted
 * input is the group key, which is proven from the storage at the finalised block: keys of earlier generations, which
 * may have been stolen, verify nothing. Dishonest members can only withhold a snapshot or offer an older one.
 */
import { ZeroAddress } from "ethers";

import { type Bls, nobleBls } from "../base/crypto/bls.js";
import { equalBytes } from "../base/crypto/bytes.js";
import { g1FromEip2537 } from "../base/crypto/points.js";
import { fromHex0x } from "../base/encoding/hex.js";
import { type ClientRequest, createClient } from "../base/net/client.js";
import { parseEndpoint } from "../base/net/endpoint.js";
import { domainSeparator } from "../base/statements/eip712.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { contractsAt } from "./contracts.js";
import { MeshReader } from "./mesh-reader.js";
import type { Places } from "./places.js";
import {
  type OpenedSnapshot,
  SNAPSHOT_FORMAT,
  SNAPSHOT_PATH,
  type SnapshotScope,
  decodeSnapshot,
  decodeSnapshotHeader,
  hashed,
  snapshotDigest,
} from "./snapshot.js";
import type { LedgerSource } from "./source.js";

const MILLISECONDS = { header: 10_000, content: 60_000 } as const;

/** A member's server. */
export interface SnapshotServer {
  readonly name: string;
  /** Returns the body of the answer to a GET. */
  get(request: Omit<ClientRequest, "method">): Promise<Uint8Array>;
}

export interface SnapshotFetch {
  readonly source: LedgerSource;
  readonly places: Places;
  readonly scope: SnapshotScope;
  readonly bls?: Bls | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Returns the servers to ask. Defaults to the current members' registered endpoints. */
  readonly servers?: (() => Promise<readonly SnapshotServer[]>) | undefined;
}

/** @throws SwarmkeepError `no-snapshot` with the answer of each member; LedgerError; the signal's reason */
export async function fetchSnapshot(options: SnapshotFetch): Promise<OpenedSnapshot> {
  const { source, places, scope, bls = nobleBls, signal, servers = () => membersInOffice(options) } = options;
  const { generation, blsKey } = await new MeshReader(source, places).groupKeys(await source.finalised());
  if (generation === 0n) throw noSnapshot(["no committee is in office"]);
  const key = g1FromEip2537(fromHex0x(blsKey)).toBytes();
  const domain = {
    chainId: scope.chainId,
    meshId: fromHex0x(scope.meshId),
    verifyingContract: fromHex0x(scope.anchor),
  };
  const failures: string[] = [];
  const failed = ({ name }: SnapshotServer, error: unknown): [] => {
    signal?.throwIfAborted();
    failures.push(`${name}: ${(error as Error).message}`);
    return [];
  };
  const common = signal === undefined ? {} : { signal };
  const offerOf = async (server: SnapshotServer) => {
    const request = { ...common, path: SNAPSHOT_PATH.header, timeoutMilliseconds: MILLISECONDS.header };
    const header = decodeSnapshotHeader(await server.get(request));
    if (header.format !== SNAPSHOT_FORMAT) throw new RangeError(`its snapshot has format ${header.format}`);
    const digest = snapshotDigest(domainSeparator(domain), header);
    if (bls.verify(key, digest, header.signature)) return [{ server, header }];
    throw new RangeError(`its snapshot is not signed by the keys of generation ${generation}`);
  };
  const asked = (await servers()).map((server) => offerOf(server).catch((error: unknown) => failed(server, error)));
  for (const { server, header } of (await Promise.all(asked)).flat().sort((a, b) => b.header.block - a.header.block)) {
    try {
      const path = `${SNAPSHOT_PATH.content}/${header.block}`;
      // Allow extra bytes, because an error response may be longer than a tiny snapshot.
      const limits = { maximumAnswerBytes: header.length + 4_096, timeoutMilliseconds: MILLISECONDS.content };
      const encoded = hashed(header.block, await server.get({ ...common, ...limits, path }));
      if (equalBytes(encoded.hash, header.hash)) return { snapshot: decodeSnapshot(encoded.content), encoded };
      throw new RangeError("its snapshot does not match the signed hash");
    } catch (error) {
      failed(server, error);
    }
  }
  throw noSnapshot(failures.sort());
}

function noSnapshot(failures: readonly string[]): SwarmkeepError {
  return new SwarmkeepError(`no member has sent a signed snapshot (${failures.join("; ")})`, {
    kind: "network",
    code: "no-snapshot",
    advice: "Check that the members are reachable, and that a quorum of them is running.",
    details: { failures },
  });
}

/** Returns the current members' servers. No proofs are needed: a false address can only make the download fail. */
async function membersInOffice({ source, places }: SnapshotFetch): Promise<SnapshotServer[]> {
  const { groupKeys, registry } = contractsAt(places.current.addresses, source.endpoint.provider);
  const accounts = (await groupKeys.office()).committee.filter((account) => account !== ZeroAddress);
  const entries = await Promise.all(accounts.map((account) => registry.validator(account)));
  return entries.map(({ endpoint, tlsPin }, i) => ({
    name: accounts[i] ?? "",
    async get(request) {
      const client = createClient({
        endpoint: parseEndpoint(endpoint),
        trust: { kind: "pin", pin: fromHex0x(tlsPin) },
      });
      try {
        return (await client.request({ method: "GET", ...request })).body;
      } finally {
        client.close();
      }
    },
  }));
}
