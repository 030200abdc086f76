/** Malformed evidence costs a member little time and memory. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { expect } from "chai";

import { EVIDENCE_KINDS } from "../../../src/attestation/evidence/kinds.js";
import { attestationTargets, innerTargets } from "./fuzz-targets.js";
import type { HostileReport } from "./hostile-child.js";
import { TYPESCRIPT } from "../../tools.js";
import { IS_LONG_RUN } from "../../long-run.js";

const child = fileURLToPath(new URL("hostile-child.ts", import.meta.url));
const RUNS = IS_LONG_RUN ? 400 : 100;
/** Decoders are cheap, and some refuse only few changes. */
const DECODER_RUNS = 400;
/** Megabytes of heap, of which loading the modules takes most. */
const HEAP = 96;
/** Processor time for one input in milliseconds: fifty times the usual one, for collections of garbage in between. */
const LIMIT = 500;
/** Megabytes by which the whole process may grow. */
const GROWTH = 200;

describe("hostile evidence", () => {
  it(`is refused with a typed error within ${HEAP} MB and ${LIMIT} ms, ${RUNS} times for each kind and ${DECODER_RUNS} for each decoder`, async () => {
    const args = [`--max-old-space-size=${HEAP}`, ...TYPESCRIPT, child, String(RUNS), String(DECODER_RUNS)];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 280_000 });
    const { targets, megabytes } = JSON.parse(stdout) as HostileReport;
    const kinds = EVIDENCE_KINDS.map(({ name }) => name);
    const decoders = [...attestationTargets(), ...innerTargets()].map(({ name }) => name);
    expect(Object.keys(targets)).to.deep.equal([...kinds, ...decoders, ...kinds.map((name) => `${name} signed`)]);
    for (const [name, { refused, longest }] of Object.entries(targets)) {
      expect(refused, name).to.be.above(kinds.includes(name) ? RUNS / 2 : 0);
      expect(longest, name).to.be.below(LIMIT);
    }
    expect(targets["tdx signed"]?.accepted, "changes get past signatures").to.be.above(targets["tdx"]?.accepted ?? 0);
    expect(megabytes).to.be.below(GROWTH);
  });
});
