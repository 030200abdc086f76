/**
 * A process that runs the loops with which a waiting validator reads the ledger, on a shifted clock, and prints their
 * traffic for a day. Arguments: key file, certificate file, `polled` or `subscribed`, number of measured epochs.
 */
import { readFile } from "node:fs/promises";
import { setImmediate as nextTurn } from "node:timers/promises";

import { FakeClock, seconds } from "../../src/base/runtime/clock.js";
import { silentLogger as log } from "../../src/base/runtime/log.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { balanceOf, gasPriceOf } from "../../src/committee/client/running-costs.js";
import { MemberWatch } from "../../src/committee/node/health/member-watch.js";
import { SigningStatus } from "../../src/committee/node/signing-status.js";
import { CONTRACT_NAMES } from "../../src/ledger/contracts.js";
import { Endpoint, type HeadSubscription } from "../../src/ledger/endpoint.js";
import { EndpointGroup, quorumRule, sameAddress } from "../../src/ledger/endpoints/group.js";
import { EndpointPool } from "../../src/ledger/endpoints/pool.js";
import { Follower } from "../../src/ledger/follower.js";
import { HeadSignal } from "../../src/ledger/heads.js";
import { Projection } from "../../src/ledger/projection.js";
import { provenLogs } from "../../src/ledger/receipts/proven-logs.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { TickClock } from "../../src/ledger/ticks.js";
import { BLOCK_SECONDS, EPOCH_BLOCKS, MadeUpEthereum, noise } from "./made-up-ethereum.js";
import { MeteredNode } from "./metered-node.js";

const ENDPOINTS = 3;
const EPOCH_SECONDS = EPOCH_BLOCKS * BLOCK_SECONDS;
/** Epochs before the measurement, in which the validator learns the chain's pace. */
const FIRST_EPOCHS = 3;

/** Requests and announcements that have not arrived yet. The clock stands still while there are any. */
let underWay = 0;

function awaited<T>(work: Promise<T>): Promise<T> {
  underWay++;
  return work.finally(() => underWay--);
}

async function settled(): Promise<void> {
  for (let calm = 0; calm < 3; calm = underWay === 0 ? calm + 1 : 0) await nextTurn();
}

/** Ends the measurement after an error that a validator would outlast. */
function fail(error: unknown): never {
  console.error(error);
  process.exit(1);
}

class AwaitedEndpoint extends Endpoint {
  override send(method: string, params?: readonly unknown[]): Promise<unknown> {
    return awaited(super.send(method, params));
  }

  override sendBatch(method: string, lists: readonly (readonly unknown[])[]): Promise<unknown[]> {
    return awaited(super.sendBatch(method, lists));
  }

  override newestBlock(): Promise<number> {
    return awaited(super.newestBlock());
  }

  override subscribeHeads(onHead: (number: number) => void): Promise<HeadSubscription | undefined> {
    return awaited(super.subscribeHeads((number) => (underWay--, onHead(number))));
  }
}

const [key = "", cert = "", mode, epochs] = process.argv.slice(2);
const clock = new FakeClock();
const start = seconds(clock) - 3 * EPOCH_SECONDS;
const chain = new MadeUpEthereum(start);
const tls = { key: await readFile(key), cert: await readFile(cert) };
const hasWebSocket = mode === "subscribed";
const nodes = Array.from({ length: ENDPOINTS }, () => new MeteredNode({ chain, clock, tls, hasWebSocket }));
const urls = await Promise.all(nodes.map((node) => node.listen()));
const members = urls.map((url) => new AwaitedEndpoint({ url, webSocketUrl: sameAddress(url), chainId: 1n }));
const endpoint = new EndpointGroup(new EndpointPool(members, { ...quorumRule(ENDPOINTS, {}), clock }));
const source = new LedgerSource({ endpoints: [endpoint], ownNode: false, finalityBlocks: 0 });
const status = new SigningStatus(new Projection());
const account = noise("account", 20);

/** Reads what the daemon and its modules read for each final block. */
async function follow(): Promise<void> {
  const addresses = [...CONTRACT_NAMES, "attestations"].map((name) => noise(name, 20));
  const ticks = new TickClock({ ...CHAIN_PARAMETERS.ethereum, start }, 0, (number) => source.knownTime(number));
  const follower = new Follower({
    source,
    logs: (from, to, links) => provenLogs(source, addresses, from, to, { links }),
    cursor: { number: chain.final },
    decode: (one) => one,
    clock,
    onHealth: ({ error }) => error && fail(error),
  });
  let done = 0;
  for await (const { through } of follower) {
    status.finalised = through;
    await Promise.all([source.newestTime(), balanceOf(endpoint, account), gasPriceOf(endpoint)]);
    const due = await ticks.newestDueHead(done, through, () => false);
    if (due !== undefined) await source.knownBlock(due.blockNumber);
    done = due?.number ?? done;
  }
}

void follow();
// The transaction sender has subscriptions of its own.
void new HeadSignal([endpoint], undefined, clock).wait();
const nothing = async (): Promise<undefined> => undefined;
const proveWord = async (): Promise<unknown> =>
  status.finalised && source.storage(chain.contract, [0n], status.finalised).catch(fail);
void new MemberWatch({
  status,
  account,
  ledger: { clockWarning: undefined, failure: undefined },
  checks: { disk: nothing, records: nothing, ledger: proveWord },
  newestBlock: () => endpoint.newestBlock(),
  callRoll: nothing,
  missingRecords: () => undefined,
  head: () => undefined,
  crlExpiry: () => undefined,
  calls: () => clock.now(),
  clock,
  elapsed: () => clock.steady(),
  log,
}).run(new AbortController().signal);

async function pass(blocks: number): Promise<{ bytes: number; calls: number }> {
  for (let second = 1; second <= blocks * BLOCK_SECONDS; second++) {
    await settled();
    await clock.advance(1_000);
    await settled();
    for (const node of nodes) await node.closeIdle();
    if (second % BLOCK_SECONDS !== 0) continue;
    const header = chain.grow();
    for (const node of nodes) underWay += node.announce(header);
  }
  await settled();
  const total = (name: "bytes" | "calls"): number => nodes.reduce((sum, node) => sum + node[name], 0);
  return { bytes: total("bytes"), calls: total("calls") };
}

const before = await pass(FIRST_EPOCHS * EPOCH_BLOCKS + 1);
const after = await pass(Number(epochs) * EPOCH_BLOCKS);
if (status.finalised?.number !== chain.final) throw new Error("the follower has not kept up with the chain");
const perDay = 86_400 / (Number(epochs) * EPOCH_SECONDS);
const [bytes, calls] = [after.bytes - before.bytes, after.calls - before.calls];
process.stdout.write(JSON.stringify({ megabytes: (perDay * bytes) / 1e6, requests: perDay * calls }), () =>
  process.exit(),
);
