/**
 * The holder daemon, which runs on a gateway-class device and only stores shards (docs/protocol/shards.md, section
 * 8). It follows the ledger as a validator does, serves the fleets whose registrars have added it, and signs
 * nothing.
 */
import { equalBytes } from "../base/crypto/bytes.js";
import { g1FromEip2537, packG1 } from "../base/crypto/points.js";
import { fromHex0x } from "../base/encoding/hex.js";
import { MeshReader } from "../ledger/mesh-reader.js";
import { Projection } from "../ledger/projection.js";
import { SNAPSHOT_FILE } from "../ledger/snapshot.js";
import type { FollowerHealth } from "../ledger/follower.js";
import { StateFollower } from "../ledger/state-follower.js";
import { parseListen } from "../base/net/endpoint.js";
import { type RunningServer, startServer } from "../base/net/server.js";
import { startSideServer } from "../base/net/side-server.js";
import { serverFolders, withFreeSpace } from "../base/runtime/free-space.js";
import { METRICS_TYPE } from "../base/runtime/metric-text.js";
import { openWitnessedTime } from "../base/runtime/witnessed-time.js";
import { PATH, encodeStatus } from "../committee/core/api.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import type { Logger } from "../base/runtime/log.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { HistoryMark } from "../committee/node/chain/history-mark.js";
import { openFollowedMesh } from "../committee/node/chain/mesh-source.js";
import { stepModules } from "./module-steps.js";
import { openCustody } from "../custody/node/index.js";
import { knownAuthority } from "../ca/node/issuing/authority.js";
import { meshContext } from "../committee/node/mesh-context.js";
import type { LedgerHost } from "../committee/node/module.js";
import type { CalledRoute, ObservedLedger } from "../committee/node/network/caller.js";
import { callerOf } from "../ca/node/callers.js";
import type { FinalisedBlock } from "../committee/node/signing-status.js";
import type { OpenedHolder } from "./holder-folder.js";
import { openHolderShards } from "../shards/node/index.js";
import { openEndpoints, sameAddress } from "../ledger/endpoints/group.js";
import { guardedRoutes, type GuardOptions, deviceAt } from "../committee/node/network/access.js";

export interface HolderOptions extends OpenedHolder {
  readonly folder: DataFolder;
  readonly mesh: MeshFile;
  readonly log: Logger;
  readonly clock?: Clock;
  /** Loopback port of `/health` and `/metrics`. */
  readonly sidePort?: number | undefined;
}

export interface RunningHolder {
  readonly server: RunningServer;
  /** Resolves when the holder stops. Rejects on an unrecoverable error. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts following the ledger and serving shards.
 * @throws SwarmkeepError, LedgerError with the reason why it cannot start
 */
export async function startHolder(options: HolderOptions): Promise<RunningHolder> {
  const { folder, settings, identity, ipfsKeys, custodySealer, mesh, log, clock = systemClock } = options;
  const cleanUp: (() => Promise<void> | void)[] = [];
  const abort = new AbortController();
  let ended: Promise<void> = Promise.resolve();
  const end = async (): Promise<void> => {
    abort.abort(new Error("the holder stops"));
    await ended.catch(() => undefined);
    for (const step of cleanUp.splice(0).reverse()) await step();
  };
  if (custodySealer !== undefined) cleanUp.push(() => custodySealer.wipe());
  let stopped: Promise<void> | undefined;
  // Repeated calls wait for the same shutdown.
  const stop = (): Promise<void> => (stopped ??= end());
  try {
    const projection = new Projection();
    const ledger: ObservedLedger & { finalised: FinalisedBlock | undefined } = {
      projection,
      finalised: undefined,
      committee: undefined,
    };
    const nowSeconds = (): number => seconds(clock);
    const atEnd = (step: () => Promise<void> | void): void => void cleanUp.push(step);
    const mark = new HistoryMark(folder.file("finalised.json"));
    const reach = async (onWait: () => void): Promise<LedgerHost> => {
      const endpoint = openEndpoints(mesh, { log, webSocketOf: sameAddress });
      atEnd(() => endpoint.close());
      const { source, places } = await openFollowedMesh(mesh, [endpoint], mark, {
        signal: abort.signal,
        log,
        onWait,
        snapshotPath: folder.file(SNAPSHOT_FILE),
      });
      const context = meshContext(mesh.meshId, mesh.chainId, places.first.addresses, places);
      const calling = { context, ledger, signatures: nativeSignatures, nowSeconds };
      return { context, source, calling, nowSeconds };
    };
    let reached: ReturnType<typeof reach> | undefined;
    const connect = (onWait = (): void => undefined): ReturnType<typeof reach> => (reached ??= reach(onWait));
    const witnessed = await openWitnessedTime({ folder, clock, log, atEnd });
    const host = { folder, identity, listen: settings.listen, mesh, projection, clock, witnessed, log, atEnd, connect };
    const ipfs = settings.ipfs && ipfsKeys && { settings: settings.ipfs, keys: ipfsKeys };
    let hasCaughtUp = false;
    /** Whether the step for the newest final block has succeeded, and whether the ledger answers. */
    let [isHandled, isReadable] = [false, false];
    if (options.sidePort !== undefined) {
      const metrics = withFreeSpace({ type: METRICS_TYPE, text: async () => "" }, "holder", serverFolders(folder.path));
      const side = await startSideServer({
        port: options.sidePort,
        metrics,
        health: () => ({ ok: isHandled && isReadable }),
      });
      atEnd(() => side.close());
    }
    const modules = [
      await openCustody(host, settings, custodySealer),
      await openHolderShards(host, { quota: settings.quotaBytes, ipfs }, () => hasCaughtUp),
    ];

    const { source, context, calling } = await connect();
    const { places } = context;
    projection.identity = { mesh, addresses: places.first.addresses };
    const status: CalledRoute = {
      method: "GET",
      path: PATH.status,
      handle: () => ({
        body: encodeStatus({
          time: nowSeconds(),
          finalisedBlock: ledger.finalised?.number ?? 0,
          blockTime: ledger.finalised?.timestamp ?? 0,
          certificatePeriodSeconds: Number(projection.genesis?.parameters.certificatePeriodSeconds ?? 0n),
          generation: ledger.committee?.generation ?? 0,
          epoch: 0,
          seat: 0,
          headNumber: 0,
        }),
      }),
    };
    for (const module of modules) await module.beforeListening?.();
    const guard: GuardOptions = { identify: (peer) => callerOf(calling, peer) };
    const server = await startServer({
      ...parseListen(settings.listen),
      identity,
      routes: guardedRoutes([status, ...modules.flatMap(({ routes }) => routes)], guard),
      deviceOf: (peer) => deviceAt(guard, peer),
      log,
    });
    cleanUp.push(() => server.close());

    const reader = new MeshReader(source, places);
    let asked: Uint8Array | undefined;
    /** Tracks the current group keys, which are needed to verify device certificates. */
    const follow = async (finalised: FinalisedBlock): Promise<void> => {
      const generation = Number(projection.office?.generation ?? 0n);
      if (generation > 0 && ledger.committee?.generation !== generation) {
        const { blsKey, edKey } = await reader.groupKeys(finalised);
        const keys = { bls: packG1(g1FromEip2537(fromHex0x(blsKey))), ed25519: fromHex0x(edKey) };
        ledger.committee = { generation, keys };
      }
      const authority = knownAuthority(projection, generation)?.crossCertificate;
      if (authority !== undefined && !(asked !== undefined && equalBytes(asked, authority))) {
        asked = authority;
        server.renew({ key: identity.key, chain: [identity.certificate], clientAuthorities: [authority] });
      }
    };
    const path = folder.file(SNAPSHOT_FILE);
    const onHealth = ({ ok }: FollowerHealth): void => void (isReadable = ok);
    const follower = new StateFollower({ source, places, mesh, projection, path, signal: abort.signal, log, onHealth });
    const run = async (): Promise<void> => {
      for await (const batch of follower) {
        ledger.finalised = batch.through;
        if (!batch.upToDate) continue;
        hasCaughtUp = true;
        source.finalityBlocks = Number(projection.genesis?.parameters.finalityBlocks ?? source.finalityBlocks);
        try {
          await follow(batch.through);
          await mark.move(batch.through);
          await stepModules(modules, batch.through, log);
          isHandled = true;
        } catch (error) {
          isHandled = false;
          log.warn({ error }, "a step failed; trying again with the next block");
        }
      }
    };
    ended = run();
    ended.catch((error: unknown) =>
      log.fatal({ error }, "this holder has stopped reading the ledger: an operator has to resolve the error"),
    );
    return { server, ended, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
