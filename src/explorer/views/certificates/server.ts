/** Trust data from the ledger: root key, group keys by generation, cross-certificates. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { isHexString, toBeHex } from "ethers";

import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { g1FromEip2537 } from "../../../base/crypto/points.js";
import { Chain } from "../../chain.js";
import type { Database } from "../../database.js";
import type { Args } from "../../json.js";
import { DEVICE } from "../../parameters.js";
import { type EventRow, argsOf, newest, newestAbout, numberOf, textOf, sourceOf } from "../../records.js";
import { TrustAnchor__factory } from "../../../../typechain-types/factories/TrustAnchor__factory.js";
import { ROOT_KEY, readRootKey } from "../../root-key.js";
import { readMeta } from "../../schema.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { standingOf } from "./standing.js";
import { type GenerationKeys, type Trust, manifest } from "./view.js";

/** Maximum number of generations of group keys to return. */
const MOST = 16;

function keysOf(args: Args): { readonly bls: string; readonly ed25519: string } {
  const words = ["xHi", "xLo", "yHi", "yLo"].map((name) => toBeHex(BigInt(textOf(args, "blsKey", name)), 32).slice(2));
  return {
    bls: bytesToHex(g1FromEip2537(hexToBytes(words.join(""))).toBytes()),
    ed25519: textOf(args, "edKey").slice(2),
  };
}

/** The certificate of an event, in hexadecimal. The node is asked only for one that is longer than the index stores. */
async function certificateIn({ endpoint, decoder }: ViewContext, row: EventRow): Promise<string | undefined> {
  const stored = textOf(argsOf(row), "certificate");
  if (isHexString(stored)) return stored.slice(2);
  const logs = await new Chain(endpoint).logs(decoder.contracts, row.block, row.block);
  const log = logs.find(({ logIndex }) => logIndex === row.place);
  const parsed = log && TrustAnchor__factory.createInterface().parseLog(log);
  return parsed?.name === row.name ? String(parsed.args["certificate"]).slice(2) : undefined;
}

async function crossCertificate(context: ViewContext, generation: number): Promise<GenerationKeys["crossCertificate"]> {
  const row = certificationOf(context.database, generation);
  const der = row && (await certificateIn(context, row));
  if (row === undefined || der === undefined) return undefined;
  const { notBefore, notAfter } = decodeX509Certificate(hexToBytes(der), "cross-certificate");
  return { der, notBefore, notAfter, source: sourceOf(row) };
}

export function certificationOf(database: Database, generation: number): EventRow | undefined {
  return newestAbout(database, "KeysCertified", "generation", String(generation))[0];
}

/** Returns the root key in force, if it has replaced the first. */
async function laterRootKey(context: ViewContext): Promise<string | undefined> {
  const row = context.database.get<EventRow>(
    "SELECT * FROM events WHERE name = 'RootReplaced' ORDER BY id DESC LIMIT 1",
  );
  const der = row && (await certificateIn(context, row));
  return der && bytesToHex(decodeX509Certificate(hexToBytes(der), "root").key.bytes);
}

async function laterRoot(context: ViewContext): Promise<Pick<Trust, "laterRoot">> {
  const row = context.database.get<EventRow>(
    "SELECT * FROM events WHERE name IN ('RootRenewed', 'RootReplaced') ORDER BY id DESC LIMIT 1",
  );
  const der = row && (await certificateIn(context, row));
  return der === undefined ? {} : { laterRoot: bytesToHex(sha256(hexToBytes(der))) };
}

async function trustOf(context: ViewContext): Promise<Trust> {
  const { database, first: known, endpoint, status } = context;
  const rows = database.all<EventRow>("SELECT * FROM events WHERE name = 'OfficeTaken' ORDER BY id DESC LIMIT 200");
  const first = new Map<number, EventRow>();
  for (const row of rows) first.set(numberOf(argsOf(row), "generation"), row);
  const links = database
    .all<EventRow>("SELECT * FROM events WHERE name = 'KeysSucceeded' ORDER BY id DESC LIMIT ?", MOST)
    .map(argsOf);
  const generations = await Promise.all(
    [...first].slice(0, MOST).map(async ([generation, row]): Promise<GenerationKeys> => {
      const certificate = await crossCertificate(context, generation);
      const link = links.find((one) => numberOf(one, "generation") === generation);
      const handover = link && { since: numberOf(link, "since") };
      const keys = { generation, ...keysOf(argsOf(row)), office: sourceOf(row), ...handover };
      return certificate === undefined ? keys : { ...keys, crossCertificate: certificate };
    }),
  );
  const meshId = textOf(newest(database, "GenesisAccepted")?.args ?? {}, "meshId");
  const firstRootKey = readMeta(database, ROOT_KEY) ?? (await readRootKey(known.anchor, endpoint));
  return {
    chainId: status().chainId,
    meshId: meshId.slice(2),
    anchor: known.anchor.slice(2).toLowerCase(),
    registry: known.registry.slice(2).toLowerCase(),
    revocationList: known.revocations.slice(2).toLowerCase(),
    rootKey: (await laterRootKey(context)) ?? firstRootKey,
    firstRootKey,
    ...(await laterRoot(context)),
    generations,
  };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/trust",
      about: "Public keys to verify certificates with: the root CA's, and the group keys with their certificates",
      asksNode: true,
      answer: (context) => trustOf(context),
    },
    {
      path: "/standing",
      about:
        "The ledger as the node confirms it now: whether the group keys count, the committee, and whether a device is revoked or held",
      parameters: { device: DEVICE },
      asksNode: true,
      answer: (context, query) => standingOf(context, query.optionalNumber("device")),
    },
  ],
};
