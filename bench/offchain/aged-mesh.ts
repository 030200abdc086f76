/**
 * A mesh of any age: real contracts with a million devices, whose storage is set to the end of a made-up history, behind
 * a node that makes up the headers of 2 s blocks and keeps 10,064 of them, as reth does with `--full`.
 */
import { createPrivateKey } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";
import { getBytes, toBeHex, toQuantity } from "ethers";
import { network } from "hardhat";

import { AttestationLogState } from "../../src/attestation/ledger/attestation-log-state.js";
import { hashHeader } from "../../src/ledger/block-header.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import { placesOf } from "../../src/ledger/places.js";
import { MeshRecords } from "../../src/ledger/mesh-records.js";
import { Projection } from "../../src/ledger/projection.js";
import { beginSnapshot } from "../../src/ledger/snapshot-making.js";
import {
  type EncodedSnapshot,
  SNAPSHOT_BLOCKS,
  SNAPSHOT_PATH,
  encodeSnapshotHeader,
  statementOf,
} from "../../src/ledger/snapshot.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { readState } from "../../src/ledger/state-follower.js";
import { OFFICE_SLOTS, REVOCATION_SLOTS } from "../../src/ledger/storage-layout.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { type Route, startServer } from "../../src/base/net/server.js";
import { type TlsIdentity, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import type { MeshFile } from "../../src/base/runtime/mesh-file.js";
import { ShardMapState } from "../../src/shards/ledger/shard-map-state.js";
import { BLOCK_SECONDS, DAY_BLOCKS, applyMadeUp, madeUpDay } from "../../test/ledger/support/made-up-history.js";
import { serve } from "../../test/ledger/support/serve.js";
import { TEST_MESH } from "../../test/base/runtime/test-mesh-file.js";
import * as fixture from "../../test/contracts/mesh.js";
import { POLICY } from "../../test/contracts/shard-map-fixture.js";

const DEVICES = 1_000_000;
const SEATS = 7;
const KEPT_BLOCKS = 10_064;
/** Blocks after the snapshot: ten minutes, with the block of the next snapshot among them. */
const LATER_BLOCKS = 300;

export interface AgedMesh {
  readonly file: MeshFile;
  readonly snapshot: EncodedSnapshot;
  /** Calls that the node has answered; each of a batch counts. */
  calls: number;
  close(): Promise<void>;
}

export async function agedMesh(days: number): Promise<AgedMesh> {
  const on = await network.create();
  const mesh = await fixture.deployMesh(on);
  await fixture.submit(mesh, await fixture.genesisOf(mesh, { committeeSize: SEATS, finalityBlocks: 0 }));
  const members = mesh.members.slice(0, SEATS);
  await mesh.ceremony.install({ ...fixture.officeOf(mesh), committee: members.map(({ address }) => address) });
  const ports = await freePorts(SEATS);
  for (const [i, member] of members.entries()) {
    const own = await fixture.registrationOf(mesh, member.address, fixture.secretOf(100n + BigInt(i)), BigInt(i + 1));
    const value = fixture.PARAMETERS.minimumStake;
    await mesh.registry.connect(member).register({ ...own, endpoint: `127.0.0.1:${ports[i]}` }, { value });
  }
  await mesh.fleets.connect(mesh.registrar).registerFleet(1, fixture.SCOPES, POLICY, fixture.word(9), 0, DEVICES);

  const anchor = await mesh.anchor.getAddress();
  const named = { ...TEST_MESH, meshId: getBytes(mesh.meshId), chainId: mesh.chainId, anchor, deployedBlock: 1 };
  const real = await serve(on.provider);
  const endpoint = new Endpoint({ url: real.url, chainId: mesh.chainId });
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
  const places = await placesOf(anchor, endpoint.provider);
  const projection = new Projection().register(MeshRecords).register(ShardMapState).register(AttestationLogState);
  const { finalised } = await readState({ source, places, mesh: named, projection });
  source.close();
  await real.close();

  const rates = { words: Math.ceil(DEVICES / 256), revocationsADay: 10, holdsADay: 0, start: finalised.timestamp };
  const { blsKey, edKey } = projection.office ?? {};
  for (let day = 1; day <= days; day++) {
    for (const event of madeUpDay(day, rates, { blsKey, edKey })) applyMadeUp(projection, event);
  }
  const set = (contract: string, slot: bigint, word: bigint) =>
    on.provider.request({ method: "hardhat_setStorageAt", params: [contract, toQuantity(slot), toBeHex(word, 32)] });
  const { groupKeys, revocations } = places.current.addresses;
  const { epoch = 0n, ceremony = 0n, verificationRoot = "" } = projection.office ?? {};
  for (const [numbers, root] of OFFICE_SLOTS.terms) {
    await set(groupKeys, numbers, epoch | (ceremony << 64n));
    await set(groupKeys, root, BigInt(verificationRoot));
  }
  for (const word of projection.bitmap.touchedWords()) {
    await set(revocations, REVOCATION_SLOTS.revoked(word), projection.bitmap.at(word, Infinity).revoked);
  }
  await on.provider.request({ method: "evm_mine" });

  const model = (await on.provider.request({ method: "eth_getBlockByNumber", params: ["latest", false] })) as object;
  const timeOf = (number: number): number => rates.start + BLOCK_SECONDS * number;
  const number = Math.ceil(((days + 1) * DAY_BLOCKS) / SNAPSHOT_BLOCKS) * SNAPSHOT_BLOCKS;
  const headers = new Map<number, { readonly hash: string }>();
  const headerOf = (at: number): { readonly hash: string } => {
    const known = headers.get(at);
    if (known !== undefined) return known;
    // Readers verify that the blocks after the snapshot are linked.
    const link = at > number && { parentHash: headerOf(at - 1).hash };
    const fields = { ...model, ...link, number: toQuantity(at), timestamp: toQuantity(timeOf(at)) };
    const header = { ...fields, hash: hashHeader(fields, "") };
    headers.set(at, header);
    return header;
  };
  const scope = { chainId: mesh.chainId, meshId: mesh.meshId, anchor, attestationLog: undefined };
  const archive = { block: (at: number) => Promise.resolve({ timestamp: timeOf(at) }) } as LedgerSource;
  const block = { number, hash: headerOf(number).hash, timestamp: timeOf(number) };
  const snapshot = await (await beginSnapshot({ projection, source: archive, places, scope }, block))?.();
  if (snapshot === undefined) throw new Error("the mesh has no genesis");

  const { format, length, hash: contentHash } = statementOf(snapshot);
  const digest = await mesh.digest(mesh.anchor, "StateSnapshot", { format, blockNumber: number, length, contentHash });
  const header = encodeSnapshotHeader({
    ...statementOf(snapshot),
    signature: blstBls.sign(fixture.GROUP_SECRET, digest),
  });
  const routes: Route[] = [
    { method: "GET", path: SNAPSHOT_PATH.header, handle: () => ({ body: header }) },
    { method: "GET", path: `${SNAPSHOT_PATH.content}/:block`, handle: () => ({ body: snapshot.content }) },
  ];
  const listen = async (port: number, i: number) =>
    startServer({ host: "127.0.0.1", port, identity: await identityOf(BigInt(i + 1)), routes, log: silentLogger });
  const servers = await Promise.all(ports.map(listen));

  const head = number + LATER_BLOCKS;
  const kept = (asked: unknown): number => {
    const at = String(asked).startsWith("0x") ? Number(asked) : head;
    if (at <= head - KEPT_BLOCKS) throw Object.assign(new Error("pruned history unavailable"), { code: 4444 });
    return at;
  };
  const node = await serve({
    async request({ method, params }) {
      aged.calls++;
      if (method === "eth_blockNumber") return toQuantity(head);
      if (method === "eth_getBlockByNumber") return headerOf(kept(params[0]));
      if (method === "eth_getLogs") return kept((params[0] as { fromBlock: string }).fromBlock) && [];
      const readsState = ["eth_getProof", "eth_call", "eth_getCode", "eth_getStorageAt"].includes(method);
      return on.provider.request({ method, params: readsState ? [...params.slice(0, -1), "latest"] : params });
    },
  });
  const aged: AgedMesh = {
    file: { ...named, rpc: [node.url], ownNode: true },
    snapshot,
    calls: 0,
    close: async () => void (await Promise.all([node, ...servers, on].map((one) => one.close()))),
  };
  return aged;
}

/** Returns the TLS identity that `registrationOf` registers. */
function identityOf(number: bigint): Promise<TlsIdentity> {
  const secret = fixture.secretOf(number);
  const point = p256.getPublicKey(secret, false);
  const [d, x, y] = [secret, point.subarray(1, 33), point.subarray(33)].map((part) =>
    Buffer.from(part).toString("base64url"),
  );
  const key = createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", d, x, y } as never });
  return tlsIdentity(key.export({ format: "der", type: "pkcs8" }));
}
