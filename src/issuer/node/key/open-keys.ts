/** The P-256 issuer's keys in a validator. Until the validator has an issuer chain, nothing is loaded and no timer runs. */
import { blockTime } from "../../../ledger/block-time.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { type CalledRoute, type DaemonHost, type Peers, registeredPeers } from "../../../committee/node/published.js";
import type { IssuerChain } from "../../core/chain.js";
import type { IssuingHost } from "../../../ca/node/issuing/issuing.js";
import type { ChainStore } from "../chain-store.js";
import type { IssuerSigning, IssuerTopic } from "../signing.js";
import { uncertified } from "./errors.js";
import type { IssuerKeys } from "./issuer-keys.js";
import { keyRoutes } from "./routes.js";

export interface KeysPart {
  readonly signing: IssuerSigning;
  readonly routes: readonly CalledRoute[];
}

/** Staggers and deadlines need a timer: blocks may become final minutes apart. */
const STEP_MILLISECONDS = 1_000;
/** Pause after the keys could not be opened. */
const RETRY_MILLISECONDS = 30_000;

export function openKeys(host: DaemonHost, member: IssuingHost, chains: ChainStore): KeysPart {
  const { folder, projection, clock, log } = host;
  const { signingStatus, source, context, channel } = member;
  const topics = new Map<number, IssuerTopic>();
  const stop = new AbortController();
  let keys: IssuerKeys | undefined;
  let running: Promise<void> | undefined;
  let failure: string | undefined;

  const onBehind = (): void => void member.issuing.replication.refresh();

  async function open(last: IssuerChain): Promise<IssuerKeys> {
    const { openIssuerKeys } = await import("./issuer-keys.js");
    return openIssuerKeys({
      ...host,
      ...member,
      folder: await folder.folder("issuer-keys"),
      sealer: member.keys.sealer,
      externalAad: context.separators.anchor,
      // After a root key is stolen, there is no valid issuer chain until the new root signs one. Use the last known
      // chain meanwhile, so that the issuers' shares are not erased.
      chain: () => (last = chains.current() ?? last),
      blockTime: (number) => blockTime(signingStatus.projection, source, number),
      connect({ epoch, accounts, seat }): Peers {
        // The committee in office reuses the validator's open connections.
        const shared = epoch === signingStatus.committee?.epoch ? member.term().office?.peers : undefined;
        return shared === undefined
          ? registeredPeers(projection, accounts, seat, channel)
          : { ...shared, close: () => undefined };
      },
      monotonic: () => performance.now(),
      topics,
      onBehind,
      failpoint,
    });
  }

  /** A failure leaves the rest of the validator running: rotation never depends on this issuer. */
  async function run(first: IssuerChain): Promise<void> {
    while (!stop.signal.aborted) {
      try {
        keys ??= await open(first);
        failure = undefined;
        void keys.advance();
      } catch (error) {
        log.error({ error }, "the P-256 issuer's keys cannot be opened");
        failure = `the P-256 issuer's keys cannot be opened: ${error instanceof Error ? error.message : String(error)}`;
      }
      await clock
        .sleep(keys === undefined ? RETRY_MILLISECONDS : STEP_MILLISECONDS, stop.signal)
        .catch(() => undefined);
    }
    await keys?.close();
  }

  const start = (chain: IssuerChain | undefined): void => void (running ??= chain && run(chain));
  start(chains.current());
  chains.onChange(start);
  host.atEnd(async () => {
    stop.abort(new Error("the validator stops"));
    await running;
  });
  return {
    routes: keyRoutes(() => keys, onBehind),
    signing: {
      register: (kind, topic) => void topics.set(kind, topic),
      usable: () => keys?.usable() ?? [],
      sign: (kind, request, signal, number) =>
        keys?.sign(kind, request, signal, number) ?? Promise.reject(uncertified(number)),
      status: () => keys?.status() ?? { keys: [], oldShares: 0, warnings: failure === undefined ? [] : [failure] },
    },
  };
}
