/**
 * A validator's load under a flood of multicast questions on loopback, with all its other work: the highest of three
 * kinds of flood. The kernel's delivery of a datagram counts for the sender there.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

import { encode } from "dns-packet";

import type { LocalMesh } from "../../src/local/local-mesh.js";
import { lookUp } from "../../src/device/nearby/lookups.js";
import { GROUP } from "../../src/base/net/mdns/channel.js";
import { SERVICE_TYPE } from "../../src/base/net/mdns/service.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { withMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";

const VALIDATORS = 4;
const SETTLED_MILLISECONDS = 40_000;
const MEASURED_MILLISECONDS = 15_000;
const QUESTION = encode({ type: "query", questions: [{ name: SERVICE_TYPE, type: "PTR" }] });

/** A message within all limits that is slow to decode: each of its 136 names follows a chain of 4,000 pointers. */
function slowQuestion(): Buffer {
  const pointer = (to: number): number[] => [0xc0 | (to >> 8), to & 0xff];
  const links = 4_000;
  // The chain is the data of a record of an unknown type, which ends with the root's name at 12.
  const start = 23;
  const chain = Array.from({ length: links }, (_, i) => pointer(i === 0 ? 12 : start + 2 * (i - 1))).flat();
  const record = [0, 0xff, 0, 0, 1, 0, 0, 0, 0, chain.length >> 8, chain.length & 0xff, ...chain];
  // Each further record has the chain as its name and as its data.
  const end = pointer(start + 2 * (links - 1));
  const further = Array.from({ length: 68 }, () => [...end, 0, 12, 0, 1, 0, 0, 0, 0, 0, 2, ...end]).flat();
  return Buffer.from([0, 0, 0, 0, 0, 0, 0, 69, 0, 0, 0, 0, ...record, ...further]);
}

interface Flood {
  readonly name: string;
  readonly datagram: Buffer;
  /** Sends a batch, and waits before the next one. */
  readonly batch: number;
  readonly wait: () => Promise<unknown>;
}

const FLOODS: readonly Flood[] = [
  { name: "as fast as one process sends", datagram: QUESTION, batch: 200, wait: nextTurn },
  { name: "too few for a pause", datagram: QUESTION, batch: 1, wait: () => sleep(6) },
  { name: "slow to decode", datagram: slowQuestion(), batch: 10, wait: () => sleep(1) },
];

async function percentUnder({ name, datagram, batch, wait }: Flood, { running, mesh }: LocalMesh): Promise<number> {
  const socket = createSocket({ type: "udp4", reuseAddr: true });
  await once(socket.bind(5353, "127.0.0.2"), "listening");
  socket.setMulticastInterface("127.0.0.1");
  const times = (): Promise<number[]> => Promise.all(running.validators.map(({ pid }) => processorTime(pid)));
  const [before, begun] = [await times(), performance.now()];
  let sent = 0;
  for (; performance.now() - begun < MEASURED_MILLISECONDS; sent += batch) {
    await Promise.all(
      Array.from({ length: batch }, () => new Promise((done) => socket.send(datagram, 5353, GROUP, done))),
    );
    await wait();
  }
  const [after, passed] = [await times(), performance.now() - begun];
  socket.close();
  if ((await lookUp(["127.0.0.1"], mesh.meshId)).found.length < VALIDATORS) throw new Error("a validator is silent");
  const percent = median(after.map((time, i) => (100 * (time - (before[i] as number))) / passed));
  console.error(`${name}: ${Math.round((1000 * sent) / passed)} a second, ${percent.toFixed(2)} %`);
  return percent;
}

export const floodedValidatorCpuPercent: OffchainFigure = {
  operation: "floodedValidatorCpuPercent",
  unit: "% of a core under a flood of multicast questions, with the idle work of local settings",
  goal: 10,
  best: undefined,
  source: undefined,
  measure: () =>
    withMesh(
      {},
      async (local) => {
        await sleep(SETTLED_MILLISECONDS);
        const percents: number[] = [];
        for (const flood of FLOODS) percents.push(await percentUnder(flood, local));
        return Math.max(...percents);
      },
      VALIDATORS,
    ),
};
