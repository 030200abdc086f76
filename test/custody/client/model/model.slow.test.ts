/** Random lives of a custody key, with the real client and real custodians (docs/design/custody-states.md). */
import { expect } from "chai";

import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { type Ledger, startLedger } from "./ledger.js";
import { run } from "./run.js";
import { sequenceOf } from "./sequence.js";
import { EVENTS, describeStep } from "./steps.js";
import { STATES, TABLE } from "./table.js";
import { withoutDiskSynchronisation } from "../../../savings.js";

/** Seeds whose sequences have shown faults, with the events that lead to these. */
const REGRESSIONS: readonly (readonly [seed: number, fault: string, ...events: string[]])[] = [
  [
    8693,
    "a replaced client signs with a withheld version",
    "thief deal versions=2 as=chain terms=same nonce=custodian",
    "owner complete",
  ],
  [32, "an invented record on standby freezes another customer's key", "neighbour forge .* as=standby", "owner list"],
  [15, "a key that is listed later stops after a refresh", "owner list", "owner month"],
  [
    1083,
    "a rival of the listed repair locks the owner out",
    "liar deal versions=2 as=rivals terms=mandated",
    "liar finish",
    "owner month",
  ],
  [
    3,
    "a custodian that a handover leaves out serves the former client",
    "owner approve-handover of=standby",
    "owner complete",
  ],
  [35, "a rotation that is killed after its listing stops the key", "owner refresh killed=7", "owner month"],
  [1, "a thief lists a version and does not finish it", "thief refresh killed=7", "thief finish"],
  [1158, "a thief keeps the standby out of a handover", "thief forge key=owner", "owner approve-handover of=standby"],
  [
    2708,
    "a thief withdraws the client's vote in the middle of a handover",
    "thief deal .* terms=same nonce=customer first=withheld",
    "owner approve-handover .* with=client",
    "owner complete killed=never first=demand second=finish to=half",
  ],
  [
    5051,
    "a thief erases the shares of a custodian that joins by a handover",
    "thief deal .* nonce=customer first=withheld stored=all",
    "owner approve-handover of=custodian",
    "owner complete killed=never first=finish",
  ],
  [
    22032,
    "a withheld refresh outlasts a change",
    "owner approve-change of=custodian",
    "thief deal .* nonce=customer first=withheld stored=half",
    "owner complete",
  ],
  [823, "a withheld refresh outlasts a repair", "owner fail cause=revoked .* withholds=refresh", "owner repair"],
  [
    1007,
    "a withheld refresh erases a repair during an outage",
    "thief deal .* nonce=customer first=withheld stored=all",
    "owner repair next=outage",
  ],
  [
    3014,
    "a repeated handover leaves transit versions with the former client",
    "owner add-version",
    "owner approve-handover of=custodian",
    "owner complete killed=5",
  ],
  [1178, "a thief's own repair keeps the standby out", "owner fail cause=revoked", "owner repair .* thief=occupy"],
];
/** The last two add the remaining events. */
const FIXED_SEEDS = [...REGRESSIONS.map(([seed]) => seed), 346, 84];
/** A short run takes every other one. */
const RUN_SEEDS = FIXED_SEEDS.filter((_, i) => IS_LONG_RUN || i % 2 === 0);
const FIXED_LENGTH = 10;

/** @param text such as `7,100-199` */
function seedsIn(text: string): number[] {
  return text.split(",").flatMap((part) => {
    const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(part) ?? [];
    if (!(Number(first) <= Number(last))) throw new Error(`SWARMKEEP_MODEL_SEEDS has "${part}": write 7 or 100-199`);
    return Array.from({ length: Number(last) - Number(first) + 1 }, (_, i) => Number(first) + i);
  });
}

function lengthIn(text: string): number {
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  throw new Error(`SWARMKEEP_MODEL_STEPS is "${text}": write a number from 1 to 999`);
}

describe("the life of a custody key", () => {
  withoutDiskSynchronisation();
  const length = lengthIn(process.env["SWARMKEEP_MODEL_STEPS"] ?? String(FIXED_LENGTH));
  let ledger: Ledger;

  before(async () => {
    ledger = await startLedger();
  });
  afterEach(removeScratchFolders);
  after(() => ledger.close());

  it("has a table with the states and events of the model", () => {
    expect(TABLE.states).to.deep.equal(STATES);
    expect(TABLE.events).to.have.members(["use", ...EVENTS]);
    expect([...STATES, "refused", ""]).to.include.members([...new Set(TABLE.cells)]);
  });

  it("has fixed seeds that draw every event and kind, and the events of known faults", () => {
    const steps = FIXED_SEEDS.flatMap((seed) => sequenceOf(seed, FIXED_LENGTH).steps);
    expect([...new Set(steps.map(({ event }) => event))]).to.have.members(EVENTS);
    const kinds = FIXED_SEEDS.map((seed) => sequenceOf(seed, FIXED_LENGTH).setting.kind);
    expect([...new Set(kinds)]).to.have.members(["ed25519", "p256", "secp256k1"]);
    // A change of the table or the weights can give a seed another sequence: then find another seed for its fault.
    for (const [seed, fault, ...events] of REGRESSIONS) {
      const sequence = sequenceOf(seed, FIXED_LENGTH).steps.map(describeStep).join("\n");
      expect(sequence, fault).to.match(new RegExp(events.join("[^]*")));
    }
  });

  for (const seed of seedsIn(process.env["SWARMKEEP_MODEL_SEEDS"] ?? RUN_SEEDS.join())) {
    it(`follows the table and its rules with seed ${seed}`, function () {
      this.timeout(60_000 * length + 600_000);
      return run(sequenceOf(seed, length), ledger);
    });
  }
});
