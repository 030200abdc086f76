/**
 * Reads from the node what a verdict needs to know of the present. The index alone would not do: it cannot tell that it
 * has fallen behind until the node says so.
 */
import { ZeroAddress, ZeroHash } from "ethers";

import { HttpError } from "../../../base/net/error-body.js";
import { retry } from "../../../base/runtime/retry.js";
import { keyStanding } from "../../../committee/client/key-standing.js";
import { RELEASES, type Release } from "../../../ledger/release.js";
import { type MeshContracts, contractsAt } from "../../../ledger/contracts.js";
import { Chain } from "../../chain.js";
import type { Database } from "../../database.js";
import { type EventRow, argsOf, listOf, newest, numberOf } from "../../records.js";
import { isAtStandstill } from "../../status.js";
import type { ViewContext } from "../../view.js";
import { isListed } from "../revocation/table.js";
import type { Standing } from "./view.js";

/** How long the index may take for the node's newest block, and how often it is looked at meanwhile. */
const CATCHING_UP = { milliseconds: 3_000, delayAfter: () => 50 } as const;
/** Number of posted heads after a change among which the first that contains it is expected. */
const HEADS = 64;

function unconfirmed(message: string): HttpError {
  return new HttpError(message, {
    status: 503,
    kind: "environment",
    code: "ledger-unconfirmed",
    advice:
      "See the overview for the state of the node and the index. A mesh that has moved may need its new mesh file.",
  });
}

/** Waits until the index has the node's newest block, and returns that block's number. */
async function confirmedBlock({ endpoint, database, status, now }: ViewContext): Promise<number> {
  const { problem } = status();
  if (problem !== undefined) throw unconfirmed(problem.message);
  const chain = new Chain(endpoint);
  const head = await chain.head();
  const hash = await chain.hashOf(head);
  await retry(async () => {
    const { block, phase } = status();
    const known = database.get<{ hash: string }>("SELECT hash FROM blocks WHERE number = ?", head);
    if (phase === "live" && block >= head && known !== undefined && known.hash === hash) return;
    throw unconfirmed(`the index does not have the node's newest block, ${head}`);
  }, CATCHING_UP);
  // A node that is cut off from its chain still answers.
  if (isAtStandstill({ now: now(), status: status() })) throw unconfirmed(`the node has had no block since ${head}`);
  return head;
}

/** Fails if the mesh may continue at other contracts, whose revocations these would lack. */
async function expectInUse({ anchor }: MeshContracts, release: Release, chainId: bigint): Promise<void> {
  const next = await anchor.successor();
  if (next.anchor === ZeroAddress || next.meshId === ZeroHash) return;
  const tellsOfMove =
    RELEASES[release].namesAgain && next.chainId === chainId && next.meshId === (await anchor.meshId());
  if (tellsOfMove && !(await anchor.hasMovedOn())) return;
  throw unconfirmed(
    `the mesh has the successor ${next.anchor} on chain ${next.chainId}, which this explorer does not read`,
  );
}

/** Only the index has the holds of the attestation log, and only the contract has changes from before the index began. */
async function isRefused(database: Database, { revocations }: MeshContracts, device: number): Promise<boolean> {
  return isListed(database, device) || revocations.isRevoked(device);
}

function lastChange(database: Database): Standing["change"] {
  const change = database.get<{ block: number; time: number }>(
    "SELECT block, time FROM drlChanges ORDER BY id DESC LIMIT 1",
  );
  if (change === undefined) return undefined;
  const { block, time } = change;
  const sql = "SELECT * FROM events WHERE name = 'HeadPosted' AND block >= ? ORDER BY id LIMIT ?";
  const first = database
    .all<EventRow>(sql, block, HEADS)
    .map(argsOf)
    .find((args) => numberOf(args, "head", "blockNumber") >= block);
  return { block, time, ...(first && { head: numberOf(first, "head", "number") }) };
}

/** @throws HttpError `ledger-unconfirmed`; LedgerError if the node fails */
export async function standingOf(context: ViewContext, device: number | undefined): Promise<Standing> {
  const { addresses, decoder, endpoint, database } = context;
  const block = await confirmedBlock(context);
  const contracts = contractsAt(addresses, endpoint.provider);
  const release = decoder.releaseAt(addresses.anchor);
  const [{ areStolen, beneficiary }, refused] = await Promise.all([
    keyStanding({ contracts, release: async () => release }),
    device === undefined ? undefined : isRefused(database, contracts, device),
    expectInUse(contracts, release, endpoint.chainId),
  ]).catch((error: unknown) => {
    throw error instanceof HttpError ? error : unconfirmed("the node fails to read the mesh's contracts");
  });
  const office = newest(database, "OfficeTaken")?.args ?? {};
  return {
    block,
    keys: beneficiary !== undefined ? "dissolved" : areStolen ? "stolen" : "in-force",
    epoch: numberOf(office, "epoch"),
    committee: listOf(office, "committee").map((account) => account.toLowerCase()),
    change: lastChange(database),
    isRefused: refused,
  };
}
