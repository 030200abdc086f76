/**
 * Processor time of one threshold signature on P-256, for the owner and all signers on one thread, without network or
 * disk. FROST does the same work: two rounds of t signers over 400 bytes, and one verification of the result. Only the
 * side of ECDSA also encodes and decodes its messages.
 */
import { CURVES } from "../../src/base/crypto/ecdsa/curve.js";
import type { Engine } from "../../src/base/crypto/ecdsa/engine.js";
import { bigIntField } from "../../test/base/crypto/ecdsa/bigint-field.js";
import { committeeWithKey, engine } from "../../test/base/crypto/ecdsa/committee.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { frostSigner } from "./frost-signer.js";
import { timeOf } from "./processor-time.js";

const MESSAGE = new Uint8Array(400).fill(0x30);
const COUNT = 20;
const TURNS = 15;
/** V8 compiles on other threads, whose time counts too. */
const WARM_UP_TURNS = 15;

type Signer = () => Promise<unknown>;

async function p256Signer(n: number, used: Engine = engine): Promise<Signer> {
  const committee = await committeeWithKey("p256", n, { engine: used });
  const peers = committee.peers();
  return () => {
    // A hundred signatures a second, so that the members also erase nonces.
    committee.time += 10;
    return committee.sign(peers, MESSAGE);
  };
}

/** Returns the median ratio of alternating turns, and the median time of `measured` in milliseconds. */
async function compare(measured: Signer, unit: Signer): Promise<{ ratio: number; milliseconds: number }> {
  const timeOfTurn = (sign: Signer): Promise<number> =>
    timeOf([])(async () => {
      for (let i = 0; i < COUNT; i++) await sign();
    });
  const turns: (readonly [number, number])[] = [];
  for (let turn = -WARM_UP_TURNS; turn < TURNS; turn++) {
    const times = [await timeOfTurn(measured), await timeOfTurn(unit)] as const;
    if (turn >= 0) turns.push(times);
  }
  return {
    ratio: median(turns.map(([one, other]) => one / other)),
    milliseconds: median(turns.map(([one]) => one)) / COUNT,
  };
}

function overFrost(n: number): OffchainFigure[] {
  const [ratioName, timeName] = [`p256SignOverFrost${n}`, `p256SignMilliseconds${n}`];
  async function measure(): Promise<Record<string, number>> {
    const frost = frostSigner(n);
    const { ratio, milliseconds } = await compare(await p256Signer(n), () => frost.sign(MESSAGE));
    return { [ratioName]: ratio, [timeName]: milliseconds };
  }
  const common = { best: undefined, source: undefined, measure };
  return [
    { ...common, operation: ratioName, unit: `times the processor time of FROST, in a committee of ${n}`, goal: 1.5 },
    { ...common, operation: timeName, unit: "ms of processor time for one signature, all members", goal: undefined },
  ];
}

const p256ConstantTimeOverBigInt: OffchainFigure = {
  operation: "p256ConstantTimeOverBigInt",
  unit: "times the processor time of a signature by 5 of 7 with big integers, converted from and to bytes in each operation",
  goal: undefined,
  best: undefined,
  source: undefined,

  async measure() {
    const field = bigIntField(CURVES.p256.order);
    return (await compare(await p256Signer(7), await p256Signer(7, { ...engine, scalars: () => field }))).ratio;
  },
};

export const p256Sign: readonly OffchainFigure[] = [...overFrost(4), ...overFrost(7), p256ConstantTimeOverBigInt];
