import { History } from "../../../src/ledger/history.js";
import {
  decodeSnapshot,
  decodeSnapshotHeader,
  encodeSnapshot,
  encodeSnapshotHeader,
  statementOf,
} from "../../../src/ledger/snapshot.js";
import { decodeLedgerState, ledgerStatePieces } from "../../../src/ledger/state-codec.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

export function snapshotTargets(): FuzzTarget[] {
  const word = `0x${"11".repeat(32)}`;
  const history = new History([{ block: 3, value: "text" }]);
  const saved = { map: new Map([[1n, [true, undefined]]]), set: new Set([256n]), history };
  const state = Uint8Array.from(Buffer.concat([...ledgerStatePieces(saved)]));
  const snapshot = encodeSnapshot({
    scope: { chainId: 1n, meshId: word, anchor: word.slice(0, 42), attestationLog: undefined },
    block: { number: 256, hash: word },
    state,
    times: new Map([[3, 1_000]]),
    dealings: new Map([[word, Uint8Array.of(1, 2)]]),
  });
  const header = encodeSnapshotHeader({ ...statementOf(snapshot), signature: new Uint8Array(96) });
  return [
    fuzzTarget("decodeLedgerState", [state], decodeLedgerState),
    fuzzTarget("decodeSnapshot", [snapshot.content], decodeSnapshot),
    fuzzTarget("decodeSnapshotHeader", [header], decodeSnapshotHeader, encodeSnapshotHeader),
  ];
}
