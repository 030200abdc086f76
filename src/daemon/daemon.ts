/**
 * The validator: one process that follows the ledger, takes part in ceremonies, signs due statements, and serves
 * devices. Everything that it must not contradict later, such as a vote or a used serial, is on disk before it is sent,
 * so that the process can be killed at any time and continues after a restart.
 */
import type { Bls } from "../base/crypto/bls.js";
import { toHex0x } from "../base/encoding/hex.js";
import { contractsAt } from "../ledger/contracts.js";
import type { Endpoint } from "../ledger/endpoint.js";
import type { FollowerHealth } from "../ledger/follower.js";
import type { Place, Places } from "../ledger/places.js";
import { Projection } from "../ledger/projection.js";
import { TransactionSender } from "../ledger/sender.js";
import { SNAPSHOT_FILE } from "../ledger/snapshot.js";
import type { LedgerSource } from "../ledger/source.js";
import { Allowance } from "../ledger/spending/allowance.js";
import { StateFollower } from "../ledger/state-follower.js";
import type { ServerLimits } from "../base/net/server.js";
import { type Health, startSideServer } from "../base/net/side-server.js";
import { blstBls } from "../base/runtime/blst.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import type { Logger } from "../base/runtime/log.js";
import { memorySaver } from "../base/runtime/memory.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { serverFolders, withFreeSpace } from "../base/runtime/free-space.js";
import { type Metrics, createMetrics } from "../base/runtime/metrics.js";
import { openWitnessedTime } from "../base/runtime/witnessed-time.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { type Parts, assemble } from "./assembly.js";
import { FundsWatch } from "../committee/node/chain/funds-watch.js";
import { HistoryMark } from "../committee/node/chain/history-mark.js";
import { LedgerWatch } from "../committee/node/chain/ledger-watch.js";
import { EntryWatch, ensureRegistered } from "../committee/node/office/membership.js";
import { keysDisabled } from "../committee/core/disabled-keys.js";
import { ShardMapState } from "../shards/ledger/shard-map-state.js";
import { MoveWatch } from "../committee/node/office/move-watch.js";
import { stakeLimit } from "../committee/node/office/stake-limit.js";
import { meshContext } from "../committee/node/mesh-context.js";
import { announceValidator } from "./announcing.js";
import { validatorAt } from "../ca/node/callers.js";
import { isWell } from "../committee/core/condition.js";
import { type NodeCount, describeNodes, isComplete } from "../committee/core/margin.js";
import type { Flood } from "../chain/flood/flood.js";
import { FloodReport } from "./flood-report.js";
import { idleSecondsOf, watchNodes } from "./node-watch.js";
import { mayFail, reportState } from "./state-metrics.js";
import { expectIssuing, watchMember } from "./watching.js";
import { Listening } from "./listening.js";
import { stepModules } from "./module-steps.js";
import type { ReachWatch } from "../committee/node/network/reach-watch.js";
import type { HeadStore } from "../ca/node/revocation/head-store.js";
import type { ValidatorSettings } from "./settings.js";
import type { ValidatorKeys } from "../committee/node/validator-keys.js";
import { type FinalisedBlock, SigningStatus } from "../committee/node/signing-status.js";
import { type EndpointGroup, openEndpoints, sameAddress } from "../ledger/endpoints/group.js";
import { RememberedMesh } from "../committee/node/chain/remembered-mesh.js";
import { reachMesh } from "./reaching.js";
import { readOperatorName } from "./settings.js";

export interface ValidatorOptions {
  readonly folder: DataFolder;
  readonly keys: ValidatorKeys;
  readonly settings: ValidatorSettings;
  readonly mesh: MeshFile;
  readonly log: Logger;
  readonly clock?: Clock;
  readonly bls?: Bls;
  readonly limits?: Partial<ServerLimits>;
  /** Whether other validators run in this process. The memory settings and collections are then left to V8. */
  readonly sharesProcess?: boolean;
}

export interface RunningValidator {
  readonly account: string;
  readonly listening: Listening;
  /** Resolves when the validator stops; rejects with an error that it cannot recover from. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts a validator. Its keys are erased when it ends, also if it fails to start. @throws SwarmkeepError, LedgerError
 * with the reason why it cannot start
 */
export async function startValidator(options: ValidatorOptions): Promise<RunningValidator> {
  const validator = new Validator(options);
  try {
    await validator.start();
  } catch (error) {
    // Stop the components that have started, or they would keep the process alive.
    await validator.stop();
    throw error;
  }
  return validator;
}

class Validator implements RunningValidator {
  readonly account: string;
  readonly #options: ValidatorOptions;
  readonly #clock: Clock;
  readonly #signingStatus = new SigningStatus(new Projection());
  readonly #flood = new FloodReport(() => this.#signingStatus.projection);
  readonly #watch: LedgerWatch;
  readonly #stop = new AbortController();
  #listening: Listening | undefined;
  #endpoint: EndpointGroup | undefined;
  #heads: HeadStore | undefined;
  #ended: Promise<void> | undefined;
  #stopped: Promise<void> | undefined;
  #entry: EntryWatch | undefined;
  #records: readonly { readonly warning: string | undefined }[] = [];
  #reach: ReachWatch | undefined;
  #allowance: Allowance | undefined;
  /** The names of the ledger warnings that were already logged. */
  #logged = new Set<string>();
  #cleanUp: (() => Promise<void> | void)[] = [];

  constructor(options: ValidatorOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#watch = new LedgerWatch(this.#signingStatus.projection, this.#clock);
    this.account = options.keys.wallet.address;
  }

  get listening(): Listening {
    if (this.#listening === undefined) throw new RangeError("the validator was not started");
    return this.#listening;
  }

  get ended(): Promise<void> {
    return this.#ended ?? Promise.resolve();
  }

  async start(): Promise<void> {
    const { folder, keys, settings, mesh, log, limits, bls = blstBls } = this.#options;
    const clock = this.#clock;
    const signingStatus = this.#signingStatus;
    const atEnd = (step: () => Promise<void> | void): void => void this.#cleanUp.push(step);
    atEnd(() => keys.sealer.wipe());

    const { projection } = signingStatus;
    const identity = keys.tls;
    const endpoint = (this.#endpoint = openEndpoints(mesh, { log, webSocketOf: sameAddress }));
    atEnd(() => endpoint.close());
    const mark = new HistoryMark(folder.file("finalised.json"));
    const { signal } = this.#stop;
    const metrics = withFreeSpace(createMetrics(), "validator", serverFolders(folder.path));
    const postEvery = settings.postEvery ?? 1;
    const funds = new FundsWatch({ endpoint, account: this.account, projection, postEvery, metrics, clock, log });
    let crlWarning = (): string | null => null;
    reportState(metrics, {
      status: signingStatus,
      head: () => this.#heads?.newest?.head,
      health: () => ({ ...this.#health(), crlWarning: crlWarning() }),
    });
    const onCount = (count: NodeCount | undefined): void => void (signingStatus.nodes = count);
    const onFlood = (flood: Flood | undefined): void => void (this.#flood.flood = flood);
    this.#flood.addTo(metrics);
    const idleSeconds = (): number => idleSecondsOf(signingStatus, seconds(clock), this.#watch.clockAhead);
    void watchNodes({ data: folder.path, chainId: mesh.chainId, clock, log, signal, onCount, onFlood, idleSeconds });
    const remembered = await RememberedMesh.open(folder, mesh, log);
    let pending: Promise<void> | undefined;
    const witnessed = await openWitnessedTime({ folder, clock, log, atEnd });
    const parts = await assemble({
      host: { folder, identity, listen: settings.listen, mesh, projection, clock, witnessed, log, atEnd },
      keys,
      settings,
      signingStatus,
      bls,
      metrics,
      signal,
      onShown: (credentials) => this.#listening?.renew(credentials),
      reachLedger: async (onWait) => {
        const followed = await reachMesh({
          mesh,
          endpoint,
          mark,
          signal,
          log,
          snapshotPath: folder.file(SNAPSHOT_FILE),
          remembered: remembered.first,
          onWait: (error) => (signingStatus.silence = `waiting for the ledger: ${(error as Error).message}`),
          meanwhile: async () => {
            onWait();
            const port = settings.sidePort;
            return port === undefined ? undefined : startSideServer({ port, metrics, health: () => this.#health() });
          },
        });
        ({ pending } = followed);
        const own = this.#limitedSender(endpoint, followed.places);
        atEnd(() => own.close());
        const { places: all } = followed;
        const domains = meshContext(mesh.meshId, mesh.chainId, all.first.addresses, all, mesh.attestationLog);
        return { source: followed.source, sender: own, context: domains };
      },
    });
    const { context, source, sender, modules, ca, calling } = parts;
    const { places } = context;
    projection.identity = { mesh, addresses: places.first.addresses };
    // A stored state is served before the first block is read.
    projection.time = seconds(clock);
    const { instanceLease } = parts.committee;
    const { psk, heads } = parts.stores;
    for (const module of modules) await module.beforeListening?.();
    signingStatus.isCatchingUp = true;
    this.#heads = heads;
    crlWarning = () => parts.issuer.twins.crlWarning() ?? ca.lists.warning ?? null;
    if (pending !== undefined) {
      await remembered.restore(projection);
      parts.own.advance(undefined, signal);
      ca.followRemembered();
    }
    watchMember(parts, {
      folder,
      ledger: this.#watch,
      clock,
      log,
      signal,
      onBroken: (error) => this.#stop.abort(error),
    });
    const operatorName = await readOperatorName(folder.path);
    this.#listening = new Listening(ca.est);
    await this.#listening.open({
      settings,
      identity,
      psk,
      routes: modules.flatMap(({ routes }) => routes),
      guard: parts.guard,
      acme: ca.acme,
      root: parts.root,
      issuer: parts.issuer,
      memberOf: (peer) => validatorAt(calling, peer),
      credentials: parts.own.credentials,
      files: ca.files,
      health: () => ({
        ...this.#health(),
        ...funds.health(),
        ...parts.root.health(),
        operatorName,
        missingMembers: signingStatus.missingMembers,
        crlWarning: crlWarning(),
        lostRevocations: parts.lost.report(),
      }),
      expectOffice: () => expectIssuing(parts),
      attestations: modules.find(({ logBatch }) => logBatch !== undefined)?.logBatch,
      metrics,
      log,
      limits,
    });
    atEnd(await announceValidator(settings, { meshId: mesh.meshId, server: this.#listening.server, log }));

    const registered = {
      context,
      projection,
      get registry() {
        return contractsAt(context.addresses, endpoint.provider).registry;
      },
      provider: endpoint.provider,
      sender,
      keys,
      settings,
      bls,
      log,
    };
    this.#entry = new EntryWatch(registered);
    this.#reach = parts.reach;
    this.#records = [parts.replication, parts.inheritance];
    const move = new MoveWatch({ ...registered, Shards: ShardMapState });
    const step = this.#stepOf(parts, source, mark, { entry: this.#entry, move, funds }, metrics);
    const onBlock = (block: FinalisedBlock) =>
      step(block).finally(() => remembered.keep(places.first.addresses, projection, block.number));
    const follower = new StateFollower({
      source,
      places,
      mesh,
      projection,
      bls,
      signal,
      log,
      path: folder.file(SNAPSHOT_FILE),
      onSnapshot: parts.snapshots.offer,
      onHealth: (health) => this.#look(health),
    });
    this.#ended = this.#follow(follower, onBlock, {
      pending,
      place: () => places.current,
      expectAlone: () => instanceLease.expectAlone(projection.member(this.account)),
      register: () => ensureRegistered(registered),
    }).catch(async (error: unknown) => {
      await mark
        .keepContradicted(error)
        .catch((cause: unknown) => log.error({ error: cause }, "the change of finalised history was not recorded"));
      throw error;
    });
    atEnd(() => mark.close());
    this.#ended.catch(() => undefined);
  }

  /** Creates the validator's only transaction sender, with the spending limits from its settings. */
  #limitedSender(endpoint: Endpoint, places: Places): TransactionSender {
    const { folder, keys, settings, log } = this.#options;
    const { maximumFeeGwei, dailyFeesWei, monthlyStakes } = settings;
    const { projection } = this.#signingStatus;
    this.#allowance = new Allowance({
      daemon: "validator run",
      folder: folder.file("spending"),
      dailyFees: dailyFeesWei === undefined ? undefined : BigInt(dailyFeesWei),
      stake: () => stakeLimit({ settings, places, projection, provider: endpoint.provider }),
      monthlyStakes,
      clock: this.#clock,
      log,
    });
    const maximumFeePerGas = maximumFeeGwei === undefined ? undefined : BigInt(maximumFeeGwei) * 10n ** 9n;
    return new TransactionSender({ endpoint, wallet: keys.wallet, maximumFeePerGas, allowance: this.#allowance });
  }

  /** Stops once, however often it is called: a signal may arrive during the shutdown. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stopOnce();
    return this.#stopped;
  }

  async #stopOnce(): Promise<void> {
    this.#stop.abort(new Error("the validator stops"));
    await this.#listening?.close();
    await this.#ended?.catch(() => undefined);
    const failures: unknown[] = [];
    for (const step of this.#cleanUp.reverse()) {
      // A failing step must not prevent secrets from being erased.
      await Promise.resolve()
        .then(step)
        .catch((error: unknown) => failures.push(error));
    }
    this.#cleanUp = [];
    if (failures.length > 0) throw failures[0];
  }

  /** Returns the function that processes each finalised block, once its events are in the projection. */
  #stepOf(
    parts: Parts,
    source: LedgerSource,
    mark: HistoryMark,
    { entry, move, funds }: { readonly entry: EntryWatch; readonly move: MoveWatch; readonly funds: FundsWatch },
    metrics: Metrics,
  ): (finalised: FinalisedBlock) => Promise<void> {
    const { modules, reach } = parts;
    const clockAhead = metrics.gauge(
      "swarmkeep_clock_ahead_seconds",
      "Seconds by which this machine's clock is ahead of the newest block's time; the age of the block if the clock is correct",
    );
    const finalisedBlock = metrics.gauge("swarmkeep_finalised_block_number", "The last finalised block that was read");
    const withheld = metrics.gauge(
      "swarmkeep_withheld_purposes_count",
      "Purposes for which a limit or a lack of funds has stopped a transaction within the last hour",
    );
    const saveMemory = this.#options.sharesProcess ? undefined : memorySaver(this.#clock);
    let reportedKeys: bigint | undefined;
    return async (finalised) => {
      const { genesis, dissolution, disabledKeys, ceremonies } = this.#signingStatus.projection;
      if (genesis === undefined) return;
      source.finalityBlocks = Number(genesis.parameters.finalityBlocks);
      finalisedBlock.set(finalised.number);
      await this.#compareClock(source);
      // A dissolved mesh has no duties left, and its contracts would refuse the transactions.
      if (dissolution !== undefined) return mark.move(finalised);
      if (disabledKeys !== undefined && disabledKeys !== reportedKeys) {
        const { message, advice } = keysDisabled();
        this.#options.log.warn(`${message}. This validator keeps serving certificates and heads. ${advice}`);
      }
      reportedKeys = disabledKeys;
      entry.advance(finalised.number);
      void funds.advance();
      withheld.set(this.#allowance?.warnings.length ?? 0);
      reach.advance(this.#signingStatus.silence === undefined && this.#signingStatus.doubts() === undefined);
      move.advance(finalised);
      clockAhead.set(this.#watch.clockAhead ?? 0);
      await mark.move(finalised, [...ceremonies.keys()].at(-1));
      await stepModules(modules, finalised, this.#options.log);
      // Startup and key ceremonies use the most memory, so collect garbage after each change of committee.
      saveMemory?.(this.#signingStatus.office);
    };
  }

  async #follow(
    follower: StateFollower,
    onBlock: (finalised: FinalisedBlock) => Promise<void>,
    first: {
      readonly pending: Promise<void> | undefined;
      readonly expectAlone: () => Promise<void>;
      readonly register: () => Promise<void>;
      readonly place: () => Place;
    },
  ): Promise<void> {
    const { log } = this.#options;
    const signingStatus = this.#signingStatus;
    let [isAlone, isRegistered] = [false, false];
    let lastState: string | undefined;
    try {
      await first.pending?.catch((error: unknown) => this.#stop.signal.aborted || Promise.reject(error));
      let place = first.place();
      for await (const batch of follower) {
        signingStatus.finalised = batch.through;
        if (!batch.upToDate) continue;
        signingStatus.isCatchingUp = false;
        if (place !== first.place()) {
          place = first.place();
          // After a move, the validator must register with the new contracts, unless it has already done so.
          isRegistered = false;
          log.info({ anchor: place.addresses.anchor }, "the mesh has moved to other contracts");
        }
        // A recovery can admit a validator again after its removal.
        const state = signingStatus.projection.member(this.account)?.state;
        if (state === "admitted" && lastState === "exited") isRegistered = false;
        lastState = state;
        signingStatus.silence = this.#watch.look(follower.health);
        if (!isAlone) {
          await first.expectAlone();
          isAlone = true;
        }
        if (!isRegistered) {
          isRegistered = true;
          // Do not await the registration, so that the ledger is still followed while the transaction is pending.
          first.register().catch((error: unknown) => {
            // Another attempt with a replaced key cannot succeed.
            isRegistered = error instanceof SwarmkeepError && error.code === "tls-key-replaced";
            log.error({ error }, "not registered");
            if (error instanceof SwarmkeepError && error.code === "not-admitted") this.#stop.abort(error);
          });
        }
        await onBlock(batch.through).catch((error: unknown) => {
          log.warn({ error }, "a step failed; trying again with the next block");
        });
        // Called for its side effect: it logs any change of the validator's state.
        signingStatus.condition();
      }
    } catch (error) {
      signingStatus.silence = error instanceof Error ? error.message : String(error);
      log.fatal({ error }, "this validator has stopped signing permanently: an operator has to resolve the error");
      throw error;
    }
    const reason: unknown = this.#stop.signal.reason;
    if (reason instanceof SwarmkeepError) throw reason;
  }

  /**
   * Stops signing as soon as the ledger follower is unhealthy. Signing resumes only after a block's events were read.
   */
  #look(health: FollowerHealth): void {
    const silence = this.#watch.look(health);
    if (health.error === undefined) this.#logged.delete("ledger");
    else if (!this.#logged.has("ledger")) {
      this.#logged.add("ledger");
      this.#options.log.warn({ error: health.error }, "the ledger cannot be read; trying again");
    }
    if (silence === undefined || silence === this.#signingStatus.silence) return;
    this.#signingStatus.silence = silence;
    this.#options.log.warn({ error: health.error, finalised: health.finalised?.number }, `signing nothing: ${silence}`);
  }

  /** Compares the local clock with the newest block's timestamp, if available, and logs each new warning once. */
  async #compareClock(source: LedgerSource): Promise<void> {
    if (this.#watch.isComparisonDue) this.#watch.compare(await source.newestTime().catch(() => undefined));
    const { clockWarning, finalityWarning } = this.#watch;
    for (const [name, warning] of Object.entries({ clockWarning, finalityWarning })) {
      if (warning === undefined) this.#logged.delete(name);
      else if (!this.#logged.has(name)) {
        this.#logged.add(name);
        this.#options.log.warn(warning);
      }
    }
  }

  #health(): Health {
    const { finalised, committee, signer, nodes } = this.#signingStatus;
    const silence = this.#signingStatus.silence ?? this.#signingStatus.doubts();
    const { clockAhead, clockWarning, finalityWarning } = this.#watch;
    const { isAble: _, ...condition } = this.#signingStatus.condition();
    const ok = isWell(condition);
    return {
      ok,
      ...condition,
      account: this.account,
      silence: ok ? null : (silence ?? condition.reason),
      mayFail: mayFail(this.#signingStatus) ?? null,
      ledgerNodes: nodes ?? null,
      nodesWarning: nodes === undefined || isComplete(nodes) ? null : describeNodes(nodes),
      floodWarning: this.#flood.warning,
      copyWarning: this.#signingStatus.copyWarning ?? null,
      clockAheadSeconds: clockAhead === undefined ? null : Math.round(clockAhead),
      clockWarning: clockWarning ?? null,
      finalityWarning: finalityWarning ?? null,
      entryWarning: this.#entry?.warning ?? null,
      accountWarning: this.#signingStatus.seatWarning ?? this.#entry?.accountWarning ?? null,
      spendingWarning: this.#allowance?.warnings.join(" ") || null,
      recordsWarning: this.#records.find(({ warning }) => warning !== undefined)?.warning ?? null,
      reachable: this.#reach?.isReached ?? null,
      reachWarning: this.#reach?.warning ?? null,
      endpoints: this.#endpoint?.pool.states() ?? [],
      finalisedBlock: finalised?.number ?? null,
      finalisedTime: finalised?.timestamp ?? null,
      generation: committee?.generation ?? null,
      epoch: committee?.epoch ?? null,
      groupKey: committee === undefined ? null : toHex0x(committee.keys.bls),
      seat: signer?.seat ?? null,
      head: this.#heads?.newest?.head.number ?? null,
      headSignedByBoth: (this.#heads?.newest?.ed25519 ?? null) !== null,
    };
  }
}
