/**
 * Gives changed and oversized inputs to every verifier and decoder of evidence, in a process with little memory, and prints the
 * longest time for one input. hostile-evidence.slow.test.ts starts it.
 */
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";

import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { mutate, numbers } from "../../fuzz-inputs.js";
import { attestationTargets, innerTargets } from "./fuzz-targets.js";
import { oneOfEachKind } from "./made-evidence.js";
import { NOW } from "./test-vendor.js";

export interface Counts {
  accepted: number;
  refused: number;
  /** Milliseconds of processor time. */
  longest: number;
}

export interface HostileReport {
  /** By the name of a kind, without and with `signed`, or of a decoder. */
  readonly targets: Readonly<Record<string, Counts>>;
  /** Growth of the resident memory, which includes buffers outside the heap. */
  readonly megabytes: number;
}

/** Above the limit of every kind. */
const OVERSIZED = 300_000;

Error.stackTraceLimit = 0;
const [kindRuns, decoderRuns] = [Number(process.argv[2]), Number(process.argv[3])];
const targets: Record<string, Counts> = {};

/** Yields changed copies of a sample; the last ones are too long, or consist of the largest lengths and deepest nesting. */
function* inputsFrom(sample: Uint8Array, seed: number, runs: number): Generator<Uint8Array> {
  const below = numbers(seed);
  for (let run = 0; run < runs; run++) yield mutate(sample, below);
  // Numbers and lengths at their maximum.
  for (let run = 0; run < runs / 4; run++) {
    const at = below(sample.length);
    yield Uint8Array.from(sample).fill(0xff, at, at + 4);
  }
  yield concatBytes(sample, new Uint8Array(OVERSIZED));
  for (const byte of [0x00, 0x30, 0x5b, 0x81, 0xff]) yield new Uint8Array(20_000).fill(byte);
}

function attack(name: string, sample: Uint8Array, decode: (input: Uint8Array) => unknown, runs = kindRuns): void {
  const counts = (targets[name] ??= { accepted: 0, refused: 0, longest: 0 });
  for (const input of inputsFrom(sample, 2 * Object.keys(targets).length, runs)) {
    const start = process.cpuUsage();
    try {
      decode(input);
      counts.accepted++;
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) {
        throw new Error(`${name}: not a typed error for ${Buffer.from(input).toString("hex")}`, { cause: error });
      }
      counts.refused++;
    }
    const { user, system } = process.cpuUsage(start);
    counts.longest = Math.max(counts.longest, (user + system) / 1_000);
  }
}

const [kinds, decoders] = [await oneOfEachKind(), [...attestationTargets(), ...innerTargets()]];
const before = process.resourceUsage().maxRSS;
for (const { kind, evidence } of kinds) attack(kind.name, evidence, (input) => kind.verify(input, NOW));
for (const { name, samples, decode } of decoders)
  for (const sample of samples) attack(name, sample, decode, decoderRuns);

// Changes would otherwise never get to what is parsed after a signature, such as collateral and extensions of certificates.
for (const verifier of [crypto, crypto.X509Certificate.prototype]) Object.assign(verifier, { verify: () => true });
syncBuiltinESMExports();
for (const { kind, evidence } of kinds) attack(`${kind.name} signed`, evidence, (input) => kind.verify(input, NOW));

const report: HostileReport = { targets, megabytes: (process.resourceUsage().maxRSS - before) / 1_024 };
process.stdout.write(`${JSON.stringify(report)}\n`);
