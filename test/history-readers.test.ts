/** Nodes drop history, so only a few files may read events, and none of them from the first block without another way. */
import { readFileSync, readdirSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

const sources = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((name) => /\.tsx?$/.test(name))
  .map((name) => ({ path: name.split(sep).join("/"), text: readFileSync(`src/${name}`, "utf8") }));

/** Files that ask a node for events, with the blocks that they ask for. Others use `readMeshState`. */
const READERS: Readonly<Record<string, string>> = {
  "attestation/ledger/attestation-log.ts": "since a trusted head or a record's time; the block of a policy",
  "ledger/added-log.ts": "those of a log that was added after a snapshot",
  "ledger/chain-trial.ts": "one recent block",
  "ledger/checked-history.ts": "those of its caller, and on to the final block",
  "ledger/endpoint.ts": "those of its caller",
  "ledger/late/changes.ts": "the newest 8,192",
  "ledger/mesh-history.ts": "those of its caller",
  "ledger/compat/submitted-genesis.ts": "the genesis of a successor before release 4; else `confirmedAnchors`",
  "ledger/node-history.ts": "samples",
  "ledger/receipts/proven-logs.ts": "a recent block whose receipts cannot be hashed",
  "ledger/source.ts": "those of its caller",
  "ledger/state-follower.ts": "since a snapshot; all if there is none",
  "committee/client/mesh-state.ts": "since a snapshot; all if the mesh is young or there is none",
  "operator/proposals/kinds/grant.ts": "that of its own transaction",
  "registrar/idempotency/holds.ts": "since an interrupted request, whose key lasts a day",
  "shards/client/former-versions.ts": "since a move, for a version that ended long ago",
  "custody/client/directory-updates.ts": "backwards, as far as the node has them",
  "demo/rotation-story.ts": "those of a mesh of minutes",
  "explorer/chain.ts": "those of its caller",
  "explorer/indexer.ts": "all that the node has",
  "explorer/views/certificates/server.ts": "that of a long certificate",
  "local/chain/methods.ts": "none: it is a node",
};
const READS_EVENTS = /\bqueryFilter\(|\.getLogs\(|send\("eth_getLogs"|\blogsOf\(|\.logs\(/;

describe("readers of history", () => {
  it("reads ledger events only in the listed files", () => {
    const readers = sources.filter(({ text }) => READS_EVENTS.test(text)).map(({ path }) => path);
    expect(readers).to.include("committee/client/mesh-state.ts");
    expect(readers.filter((path) => !(path in READERS))).to.deep.equal([]);
  });

  it("starts no event query at the mesh's deployment block, which nodes may have pruned", () => {
    const fromFirst = /queryFilter\([^;]*deployedBlock/;
    expect(sources.filter(({ text }) => fromFirst.test(text)).map(({ path }) => path)).to.deep.equal([]);
  });

  it("replays the ledger's whole history only for commands that show the past", () => {
    const callers = sources.filter(({ text }) => /\b(readWholeHistory|readRotationHistory)\(/.test(text));
    expect(callers.map(({ path }) => path)).to.have.members([
      "commands/committee/beacon.ts",
      "commands/validator/rewards.ts",
      "committee/client/mesh-state.ts",
      "operator/mesh/rotation-history.ts",
      "shards/client/owner-versions.ts",
    ]);
  });
});
