/** Returns the list's state and history, and creates proofs for devices under the newest head on the ledger. */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { WORD_BITS, encodeDrlProof, isListed, drlPosition } from "../../../ca/core/drl.js";
import { DrlTree, MAXIMUM_WORDS } from "../../../ca/core/drl-tree.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { toBeHex } from "ethers";

import { g2FromEip2537 } from "../../../base/crypto/points.js";
import { HttpError } from "../../../base/net/error-body.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import type { Database } from "../../database.js";
import { type Entry, bitsOf, isIn } from "../../entries.js";
import type { Args } from "../../json.js";
import type { Page } from "../../lines.js";
import { eventsNamed, readPage } from "../../lists.js";
import { DEVICE, wholeNumber } from "../../parameters.js";
import { badParameter, notFound } from "../../query.js";
import { type EventRow, argsOf, newest, numberOf, senderOf, sourceOf, textOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { devicesIn } from "../../words.js";
import { batchOfDevice } from "../fleets/table.js";
import {
  type ChangeRow,
  TABLES,
  applyToList,
  changeAt,
  countsNow,
  entriesOfChange,
  forgetListAbove,
  isChangeOfDevice,
  isChangeOfFleet,
  orderOf,
  wordsAt,
} from "./table.js";
import {
  type ChangeLine,
  type ChangedDevices,
  type HeadLine,
  type Proof,
  type RevocationSummary,
  manifest,
} from "./view.js";

export function headOf(row: EventRow, args: Args = argsOf(row)): HeadLine {
  return {
    number: numberOf(args, "head", "number"),
    root: textOf(args, "head", "root"),
    words: numberOf(args, "head", "words"),
    issued: numberOf(args, "head", "issued"),
    expires: numberOf(args, "head", "expires"),
    blockNumber: numberOf(args, "head", "blockNumber"),
    source: sourceOf(row),
  };
}

export function newestHead(database: Database): { readonly head: HeadLine; readonly args: Args } | undefined {
  const found = newest(database, "HeadPosted");
  return found === undefined ? undefined : { head: headOf(found.row, found.args), args: found.args };
}

const COORDINATES = ["x0Hi", "x0Lo", "x1Hi", "x1Lo", "y0Hi", "y0Lo", "y1Hi", "y1Lo"];

/** Converts a head's BLS signature from the ledger's uncompressed coordinates to the compressed 96 bytes. */
function signatureOf(args: Args): Uint8Array {
  const words = COORDINATES.map((name) => toBeHex(BigInt(textOf(args, "signature", name)), 32).slice(2)).join("");
  return g2FromEip2537(hexToBytes(words)).toBytes();
}

/** Cached tree and signature of the newest head. */
const trees = new WeakMap<Database, { readonly key: string; readonly tree: DrlTree; readonly signature: Uint8Array }>();

function treeOf(
  database: Database,
  head: HeadLine,
  args: Args,
): { readonly tree: DrlTree; readonly signature: Uint8Array } {
  const key = `${head.root}/${head.number}/${head.source.hash}`;
  const known = trees.get(database);
  if (known?.key === key) return known;
  if (head.words > MAXIMUM_WORDS) throw notFound(`list of ${head.words} words that a proof can be made from`);
  const tree = new DrlTree(head.words, nativeSha256);
  for (const { word, value } of wordsAt(database, head.blockNumber)) if (word < head.words) tree.setWord(word, value);
  if (toHex0x(tree.root()) !== head.root) {
    throw new HttpError(`the index does not match the root of head ${head.number}`, {
      status: 503,
      kind: "environment",
      code: "index-incomplete",
      advice: "Wait until the index has caught up. If the error persists, move the index away: a new one is built.",
    });
  }
  const made = { key, tree, signature: signatureOf(args) };
  trees.set(database, made);
  return made;
}

function proofOf(database: Database, index: number): Proof {
  const found = newestHead(database);
  if (found === undefined) throw notFound("head of the revocation list on the ledger yet");
  const { head, args } = found;
  const { position, bit } = drlPosition(index);
  if (position >= head.words)
    throw badParameter("index", `a device below ${256 * head.words}, which head ${head.number} covers`, String(index));
  const { tree, signature } = treeOf(database, head, args);
  const { word, path } = tree.prove(position);
  const { number, words, issued, expires, blockNumber } = head;
  const proof = encodeDrlProof({
    head: { number, root: fromHex0x(head.root), words, issued, expires, blockNumber },
    algorithm: COSE_ALG.bls,
    signature,
    word,
    path,
  });
  return { index, head, proof: bytesToHex(proof), listed: isListed(word, bit) };
}

/** Maximum number of ranges of devices that a line names; the change's own list has all of them. */
const RANGES = 12;

const CHANGE = wholeNumber("`id` of the change", {
  example: (database) =>
    database.get<{ id: string }>("SELECT CAST(id AS TEXT) AS id FROM drlChanges ORDER BY id DESC LIMIT 1")?.id,
});

function changeLine(database: Database, row: ChangeRow): ChangeLine {
  const { id, kind, ...order } = orderOf(database, row);
  const devices = devicesIn(entriesOfChange(database, id, RANGES), { count: order.count, most: RANGES });
  return { id, kind, devices, ...order };
}

/** Describes the devices that a change affects within one bitmap word. They all belong to the same batch. */
function devicesLine(database: Database, entry: Entry): ChangedDevices {
  const count = bitsOf(entry.mask);
  const fleetId = batchOfDevice(database, WORD_BITS * entry.word)?.fleetId;
  const devices = devicesIn([entry], { count, most: WORD_BITS });
  return { word: entry.word, devices, count, ...(fleetId === undefined ? {} : { fleetId }) };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  apply: applyToList,
  forgetAbove: forgetListAbove,
  routes: [
    {
      path: "/revocation",
      about: "Numbers of revoked and held devices, and the newest head on the ledger",
      answer({ database }): RevocationSummary {
        const head = newestHead(database)?.head;
        const genesis = newest(database, "GenesisAccepted")?.args ?? {};
        const summary = {
          ...countsNow(database),
          headSeconds: numberOf(genesis, "parameters", "headSeconds"),
          headLifetimeSeconds: numberOf(genesis, "parameters", "headLifetimeSeconds"),
        };
        return head === undefined ? summary : { ...summary, head };
      },
    },
    {
      path: "/revocation/heads",
      about: "Heads of the revocation list on the ledger; `account` selects those that a validator posted",
      list: { filters: ["account"] },
      answer: ({ database }, query): Page<HeadLine> =>
        eventsNamed(database, "HeadPosted", query, {
          item: (row) => ({ ...headOf(row), ...senderOf(database, row) }),
          isOfAccount: (_, { by }, account) => by === account,
        }),
    },
    {
      path: "/revocation/changes",
      about:
        "Revocations, holds and releases. A number in `q` finds the changes of that device, and so does its name with the access key",
      list: { sorts: { devices: "devices" }, filters: ["account", "fleet"] },
      answer: ({ database }, query): Page<ChangeLine> =>
        readPage<ChangeRow, ChangeLine>(database, query, {
          sql: "SELECT * FROM drlChanges",
          key: "id",
          counts: "rows",
          item: (row) => changeLine(database, row),
          isOfAccount: (_, { by, registrar }, account) => by === account || registrar === account,
          isOfFleet: ({ id }, _, fleetId) => isChangeOfFleet(database, id, fleetId),
          isOfDevice: ({ id }, index) => isChangeOfDevice(database, id, index),
        }),
    },
    {
      path: "/revocation/changes/:id",
      about: "A revocation, hold or release: who ordered it and why",
      missing: "there is no such change",
      parameters: { id: CHANGE },
      answer({ database }, query): ChangeLine {
        const id = query.number("id");
        const row = changeAt(database, id);
        if (row === undefined) throw notFound(`change ${id} of the revocation list`);
        return changeLine(database, row);
      },
    },
    {
      path: "/revocation/changes/:id/devices",
      about: "All devices of a revocation, hold or release, by word of the list",
      parameters: { id: CHANGE },
      list: { filters: ["fleet"], isOldestFirst: true },
      answer: ({ database }, query): Page<ChangedDevices> =>
        readPage<Entry, ChangedDevices>(database, query, {
          sql: "SELECT word, mask FROM drlMasks WHERE id = ?",
          values: [query.number("id")],
          key: "word",
          item: (row) => devicesLine(database, row),
          isOfFleet: (_, item, fleetId) => item.fleetId === fleetId,
          isOfDevice: ({ word, mask }, index) => isIn({ word, mask }, index),
        }),
    },
    {
      path: "/revocation/proofs/:index",
      about: "Proof, signed by the committee, whether a device is revoked or held under the newest head",
      missing: "the ledger has no head of the revocation list yet",
      parameters: { index: DEVICE },
      answer: ({ database }, query) => proofOf(database, query.number("index")),
    },
  ],
};
