/**
 * A mesh whose history a test defines: blocks with transactions and events in the encoding of the contracts' ABIs,
 * which the index reads like those of a node. Omitted arguments are zero.
 */
import { ZeroAddress, getAddress, id as keccakOf, toBeHex, zeroPadValue } from "ethers";

import type { ChainBlock, Receipt } from "../../src/explorer/chain.js";
import { Database } from "../../src/explorer/database.js";
import { Decoder } from "../../src/explorer/decoding.js";
import { Indexer, type IndexerOptions } from "../../src/explorer/indexer.js";
import { Live } from "../../src/explorer/live.js";
import { Query } from "../../src/explorer/query.js";
import { CORE_TABLES } from "../../src/explorer/schema.js";
import {
  type ExplorerServerOptions,
  type RunningExplorerServer,
  routeGroups,
  startExplorerServer,
} from "../../src/explorer/server.js";
import { readStaticFiles } from "../../src/explorer/static-files.js";
import type { IndexStatus } from "../../src/explorer/status.js";
import type { ViewContext, ViewServer } from "../../src/explorer/view.js";
import { VIEWS } from "../../src/explorer/views/index.js";
import { type ContractName, INTERFACES } from "../../src/ledger/contracts.js";
import type { LedgerLog } from "../../src/ledger/source.js";
import { packClasses } from "../../src/base/statements/classes.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import { ADDRESSES, REGISTRAR, accountOf, valuesOf } from "./large-chain.js";

type Values = Readonly<Record<string, unknown>>;
export type StagedEvent = readonly [contract: ContractName, name: string, values?: Values];

export interface Deed {
  readonly from: string;
  readonly contract: ContractName;
  readonly method: string;
  readonly values?: Values;
  readonly events?: readonly StagedEvent[];
  readonly failed?: boolean;
}

interface StagedBlock {
  readonly time: number;
  readonly deeds: readonly Deed[];
}

export class Stage {
  readonly #blocks: StagedBlock[] = [];

  /** Mines a block with these transactions. */
  at(time: number, ...deeds: Deed[]): this {
    this.#blocks.push({ time: Math.floor(time), deeds });
    return this;
  }

  get time(): number {
    return this.#blocks.at(-1)?.time ?? 0;
  }

  get height(): number {
    return this.#blocks.length;
  }

  get chain(): IndexerOptions["chain"] {
    const hashOf = (number: number): string => keccakOf(`staged block ${number}`);
    const hashIn = (number: number, position: number): string => keccakOf(`staged ${number}/${position}`);
    const blockAt = (number: number): StagedBlock => this.#blocks[number - 1] as StagedBlock;
    const numbers = (from: number, to: number): number[] =>
      Array.from({ length: Math.max(0, Math.min(to, this.height) - from + 1) }, (_, i) => from + i);
    return {
      head: async () => this.height,
      hashOf: async (number) => hashOf(number),
      blocks: async (from, to) =>
        numbers(from, to).map((number): ChainBlock => {
          const { time, deeds } = blockAt(number);
          return {
            number,
            hash: hashOf(number),
            parent: hashOf(number - 1),
            time,
            gasUsed: 100_000 * deeds.length,
            gasLimit: 30_000_000,
            transactions: deeds.map(({ from: sender, contract, method, values }, position) => {
              const fragment = INTERFACES[contract].getFunction(method);
              if (fragment === null) throw new Error(`${contract} has no ${method}`);
              const input = INTERFACES[contract].encodeFunctionData(fragment, valuesOf(fragment.inputs, values));
              const to = ADDRESSES[contract].toLowerCase();
              return { hash: hashIn(number, position), position, from: sender, to, input, value: 0n };
            }),
          };
        }),
      receipts: async (hashes) =>
        hashes.map((hash): Receipt => {
          const failed = this.#blocks.some(({ deeds }, i) =>
            deeds.some((deed, position) => deed.failed === true && hashIn(i + 1, position) === hash),
          );
          return { ok: !failed, gasUsed: 100_000, gasPrice: 10n ** 9n, created: undefined };
        }),
      logs: async (_addresses, from, to) =>
        numbers(from, to).flatMap((number): LedgerLog[] => {
          const emitted = blockAt(number).deeds.flatMap(({ events = [] }, position) =>
            events.map((event) => ({ event, position })),
          );
          return emitted.map(({ event: [contract, name, values], position }, logIndex) => {
            const fragment = INTERFACES[contract].getEvent(name);
            if (fragment === null) throw new Error(`${contract} has no ${name}`);
            return {
              address: ADDRESSES[contract].toLowerCase(),
              ...INTERFACES[contract].encodeEventLog(fragment, valuesOf(fragment.inputs, values)),
              blockNumber: number,
              blockHash: hashOf(number),
              transactionHash: hashIn(number, position),
              logIndex,
            };
          });
        }),
    };
  }
}

export interface OpenStage {
  readonly database: Database;
  readonly context: ViewContext;
  readonly views: readonly ViewServer[];
  /** Changes the clock and the status that the index reports. */
  set(change: { readonly now?: number; readonly status?: Partial<IndexStatus> }): void;
  /** Returns the answer of a route. @param values parameters, with those in the path */
  answer<A>(path: string, values?: Readonly<Record<string, string>>): Promise<A>;
  /** Indexes new blocks, and announces them to open pages. */
  index(): Promise<void>;
  /** Serves the pages in `folder`. */
  serve(
    folder: string,
    options?: Partial<Pick<ExplorerServerOptions, "port" | "labels" | "registrar" | "health">>,
  ): Promise<RunningExplorerServer>;
  close(): void;
}

export async function openStage(stage: Pick<Stage, "chain" | "height" | "time">): Promise<OpenStage> {
  const database = await Database.open(":memory:");
  const views = VIEWS;
  database.exec(CORE_TABLES);
  for (const { tables } of views) if (tables !== undefined) database.exec(tables);
  const decoder = new Decoder(ADDRESSES);
  const indexer = new Indexer({ chain: stage.chain, database, decoder, views, firstBlock: 1 });
  const live = new Live();
  let clock: number | undefined;
  let changed: Partial<IndexStatus> = {};
  const status = (): IndexStatus => ({
    phase: "live",
    chainId: "31337",
    anchor: ADDRESSES.anchor,
    node: "http://127.0.0.1:8545",
    block: stage.height,
    blockTime: stage.time,
    head: stage.height,
    reorganisations: 0,
    resets: 0,
    ...changed,
  });
  const now = (): number => clock ?? stage.time;
  const endpoint = { chainId: 31337n } as unknown as ViewContext["endpoint"];
  const mesh = { addresses: ADDRESSES, first: ADDRESSES, decoder, views };
  const index = async (): Promise<void> => {
    for (let step = await indexer.advance(); step.blocks > 0; step = await indexer.advance())
      live.tell(status(), step.events);
  };
  await index();
  const context: ViewContext = {
    database,
    endpoint,
    ...mesh,
    labels: new Map(),
    views: new Set(views.map(({ manifest }) => manifest.name)),
    routes: routeGroups(views),
    status,
    now,
  };
  return {
    database,
    views,
    context,
    async answer<A>(path: string, values: Readonly<Record<string, string>> = {}) {
      const route = views.flatMap(({ routes }) => routes).find((one) => one.path === path);
      if (route === undefined) throw new Error(`no route has the path ${path}`);
      return (await route.answer(context, new Query(route, values))) as A;
    },
    set(change) {
      clock = change.now ?? clock;
      changed = change.status ?? changed;
      live.tell(status(), []);
    },
    index,
    async serve(folder, { port = 0, labels = new Map(), registrar, health } = {}) {
      const follower = {
        mesh,
        get status() {
          return status();
        },
      } as unknown as ExplorerServerOptions["follower"];
      const files = readStaticFiles(folder);
      return startExplorerServer({
        host: "127.0.0.1",
        port,
        database,
        follower,
        live,
        files,
        endpoint,
        labels,
        registrar,
        health,
        now,
      });
    },
    close() {
      live.close();
      database.close();
    },
  };
}

export const PARAMETERS = {
  committeeSize: 7,
  slashBps: 2_000,
  minimumStake: 10n ** 18n,
  phaseSeconds: 8,
  tickSeconds: 2,
  headSeconds: 10,
  headLifetimeSeconds: 40,
  finalityBlocks: 1,
  epochSeconds: 300,
} as const;
const ACCEPT = 1;
export const GROUP_KEY = keccakOf("group key");

/** A mesh of seven members, whose history a test defines step by step. */
export class StagedMesh extends Stage {
  readonly operator = accountOf(90);
  readonly members = [1, 2, 3, 4, 5, 6, 7].map((seat) => accountOf(seat));
  #ceremony = 0;
  #epoch = 0;

  get epoch(): number {
    return this.#epoch;
  }

  /** The genesis, and the registration of seven members. */
  found(time: number): this {
    const { operator, members } = this;
    const admitted = members.map((account): StagedEvent => ["registry", "ValidatorAdmitted", { account }]);
    return this.at(time, {
      from: operator,
      contract: "anchor",
      method: "submitGenesis",
      events: [["anchor", "GenesisAccepted", { parameters: PARAMETERS }], ...admitted],
    }).at(
      time + 1,
      ...members.map((account, i): Deed => {
        const values = { account, endpoint: `v${i + 1}.example:8443`, scope: "grp:city", stake: 10n ** 18n };
        const event: StagedEvent = ["registry", "ValidatorRegistered", values];
        return { from: account, contract: "registry", method: "register", events: [event] };
      }),
    );
  }

  /** Runs a ceremony of `accounts` from its start to their committee in office, in ten seconds. */
  handOver(time: number, accounts: readonly string[] = this.members): this {
    const attempt = this.startCeremony(time, accounts);
    const steps = (event: string, key: string, method: string, at: number): void => {
      accounts.forEach((from, i) => {
        const values = { ...attempt, [key]: i + 1 };
        this.at(at + i / 4, { from, contract: "ceremony", method, values, events: [["ceremony", event, values]] });
      });
    };
    accounts.forEach((account, i) => {
      const values = { ...attempt, account };
      const event: StagedEvent = ["ceremony", "Accepted", values];
      this.at(time + 1 + i / 4, { from: account, contract: "ceremony", method: "accept", values, events: [event] });
    });
    this.advance(time + 3, ["ceremony", "Seated", { ...attempt, accounts, deadline: Math.floor(time) + 11 }]);
    steps("Dealt", "dealer", "deal", time + 4);
    const all = accounts.reduce((bits, _, i) => bits | (1n << BigInt(i + 1)), 0n);
    this.advance(time + 6, ["ceremony", "Dealings", { ...attempt, dealt: all, deadline: Math.floor(time) + 14 }]);
    steps("Acknowledged", "receiver", "acknowledge", time + 7);
    this.advance(time + 9, ["ceremony", "Closed", { ...attempt, counted: all, deadline: Math.floor(time) + 17 }]);
    this.#epoch++;
    const office = {
      generation: 1,
      epoch: this.#epoch,
      ceremony: this.#ceremony,
      committee: accounts,
      edKey: GROUP_KEY,
    };
    const events: readonly StagedEvent[] = [
      ["ceremony", "Activated", { ...attempt, generation: 1, epoch: this.#epoch }],
      ["groupKeys", "OfficeTaken", office],
    ];
    return this.at(time + 10, {
      from: accounts[0] ?? "",
      contract: "ceremony",
      method: "activate",
      values: attempt,
      events,
    });
  }

  certify(time: number): this {
    const event: StagedEvent = ["anchor", "KeysCertified", { generation: 1 }];
    return this.at(time, { from: this.operator, contract: "anchor", method: "certifyKeys", events: [event] });
  }

  startCeremony(time: number, accounts: readonly string[]): { readonly ceremony: number; readonly attempt: number } {
    const { t } = quorumOf(accounts.length);
    const ceremony = ++this.#ceremony;
    const kind = this.#epoch === 0 ? 0 : 1;
    this.at(time, {
      from: this.members[0] ?? "",
      contract: "ceremony",
      method: kind === 0 ? "startKeyGeneration" : "startResharing",
      events: [
        ["ceremony", "CeremonyStarted", { ceremony, kind, seats: accounts.length, threshold: t }],
        ["ceremony", "Invited", { ceremony, attempt: 1, accounts, deadline: Math.floor(time) + 8 }],
      ],
    });
    return { ceremony, attempt: 1 };
  }

  /** Starts the next phase of the running ceremony, or its next attempt. */
  advance(time: number, ...events: StagedEvent[]): this {
    return this.at(time, { from: this.members[0] ?? "", contract: "ceremony", method: "advance", events });
  }

  /** Ends the attempt because of members that did not accept in time, and starts the next one. */
  failAccept(time: number, ceremony: number, attempt: number): this {
    return this.advance(
      time,
      ["ceremony", "AttemptFailed", { ceremony, attempt, phase: ACCEPT }],
      [
        "ceremony",
        "Invited",
        { ceremony, attempt: attempt + 1, accounts: this.members, deadline: Math.floor(time) + 16 },
      ],
    );
  }

  /** Runs a resharing in which only `seats` accept. Their committee takes office after 20 s, with empty seats at its end. */
  handOverTo(time: number, seats: readonly number[]): this {
    const attempt = this.startCeremony(time, this.members);
    const accounts = seats.map(accountOf);
    for (const account of accounts) this.accept(time + 2, account, attempt.ceremony, 1);
    const committee = this.members.map((_, i) => accounts[i] ?? ZeroAddress);
    const office = { generation: 1, epoch: ++this.#epoch, ceremony: attempt.ceremony, committee };
    return this.advance(time + 10, ["ceremony", "Seated", { ...attempt, accounts, deadline: time + 18 }]).advance(
      time + 20,
      ["ceremony", "Activated", { ...attempt, ...office }],
      ["groupKeys", "OfficeTaken", office],
    );
  }

  /** Gives office to `seats` without a ceremony in the history, after the events `before`. */
  takeOffice(time: number, seats: readonly number[], office: Values, ...before: StagedEvent[]): this {
    const term = { generation: 1, epoch: ++this.#epoch, committee: seats.map(accountOf), ...office };
    return this.advance(time, ...before, ["groupKeys", "OfficeTaken", term]);
  }

  accept(time: number, account: string, ceremony: number, attempt: number): this {
    const values = { ceremony, attempt, account };
    const event: StagedEvent = ["ceremony", "Accepted", values];
    return this.at(time, { from: account, contract: "ceremony", method: "accept", values, events: [event] });
  }

  /** Locks the weights for the next epoch, and posts its beacon. @param weights of the members, as far as they change */
  draw(time: number, { seats = 7, weights = [] }: { seats?: number; weights?: readonly number[] } = {}): this {
    const epoch = this.#epoch + 1;
    const [from = ""] = this.members;
    const changes = weights.map((weight, rank): StagedEvent => {
      return ["rotation", "WeightChanged", { rank, account: this.members[rank], weight }];
    });
    if (changes.length > 0) this.at(time - 1, { from, contract: "rotation", method: "refresh", events: changes });
    const frozen: StagedEvent = ["rotation", "Frozen", { epoch, seats, candidates: 7 }];
    const beacon: StagedEvent = ["rotation", "BeaconPosted", { epoch, beacon: keccakOf(`beacon ${epoch}`) }];
    return this.at(time, { from, contract: "rotation", method: "freeze", events: [frozen] }).at(time + 2, {
      from,
      contract: "rotation",
      method: "postBeacon",
      values: { epoch },
      events: [beacon],
    });
  }

  /** Posts scheduled heads from `time` to `until`, each by the member in turn, or by the next one of `up`. */
  heads(time: number, until: number, up: readonly number[] = [1, 2, 3, 4, 5, 6, 7]): this {
    for (let issued = time; issued <= until; issued += PARAMETERS.headSeconds) {
      const number = (issued - 1_700_000_000) / PARAMETERS.tickSeconds;
      const seat = Array.from({ length: 7 }, (_, i) => (((i - number) % 7) + 7) % 7 || 7).find((one) =>
        up.includes(one),
      );
      const head = { number, issued, expires: issued + PARAMETERS.headLifetimeSeconds, words: 4 };
      const event: StagedEvent = ["revocations", "HeadPosted", { number, head }];
      const from = accountOf(seat ?? 1);
      this.at(issued + 2, { from, contract: "revocations", method: "postHead", values: { head }, events: [event] });
    }
    return this;
  }

  /** Adds a grant with `fleets` fleets of `devices` devices each. */
  registerFleets(time: number, fleets: number, devices: number, scopes = ["grp:city"]): this {
    const grant = { grantId: 1, registrar: getAddress(REGISTRAR), scopes, indexes: 1_000_000 };
    const given: StagedEvent = ["fleets", "GrantGiven", { ...grant, candidates: 3, expiry: time + 86_400 * 365 }];
    this.at(time, { from: this.operator, contract: "fleets", method: "giveGrant", events: [given] });
    for (let fleetId = 1; fleetId <= fleets; fleetId++) {
      const policy = { scopes: ["grp:city/lamps"], maximumLifetime: 3_600, quota: 4, joinMethods: 1, graceSeconds: 60 };
      const base = 256 * Math.ceil(devices / 256) * (fleetId - 1);
      const events: readonly StagedEvent[] = [
        ["fleets", "FleetRegistered", { fleetId, grantId: 1, policy }],
        ["fleets", "BatchAppended", { fleetId, batch: 0, manifestRoot: keccakOf(`${fleetId}`), base, count: devices }],
      ];
      this.at(time + fleetId, { from: REGISTRAR, contract: "fleets", method: "registerFleet", events });
    }
    return this;
  }

  /** Adds a batch of devices to a fleet. */
  appendBatch(time: number, fleetId: number, count: number): this {
    const base = 256 * 1_000 + 256 * this.height;
    const event: StagedEvent = ["fleets", "BatchAppended", { fleetId, batch: 1, base, count }];
    return this.at(time, { from: REGISTRAR, contract: "fleets", method: "appendBatch", events: [event] });
  }

  /** Sets the quality of the first candidates, by the measurement of an epoch. */
  measure(time: number, epoch: number, qualities: readonly number[]): this {
    const [from = ""] = this.members;
    const opened: StagedEvent = ["measurement", "RoundOpened", { epoch, first: 0, sampled: qualities.length }];
    const settled: StagedEvent = [
      "measurement",
      "RoundSettled",
      { epoch, isMeasured: true, qualities: packClasses(qualities) },
    ];
    return this.at(time, {
      from,
      contract: "measurement",
      method: "settle",
      values: { epoch },
      events: [opened, settled],
    });
  }

  credit(time: number, account: string, score: number): this {
    const event: StagedEvent = ["reputation", "Credited", { account, score }];
    return this.at(time, { from: account, contract: "reputation", method: "credit", events: [event] });
  }

  /** Revokes `count` devices from `first` on, which is the beginning of a word. */
  revokeAll(time: number, first: number, count: number): this {
    const words = Array.from({ length: Math.ceil(count / 256) }, (_, i) => {
      const bits = (1n << BigInt(Math.min(256, count - 256 * i))) - 1n;
      return toBeHex(first / 256 + i, 4).slice(2) + zeroPadValue(toBeHex(bits), 32).slice(2);
    });
    const event: StagedEvent = ["revocations", "Revoked", { reason: 1, entries: `0x${words.join("")}` }];
    return this.at(time, { from: REGISTRAR, contract: "revocations", method: "revoke", events: [event] });
  }

  /** Revokes devices of one word of the list. */
  revoke(time: number, indexes: readonly number[], reason = 1): this {
    const word = Math.floor((indexes[0] ?? 0) / 256);
    const mask = indexes.reduce((bits, index) => bits | (1n << BigInt(index % 256)), 0n);
    const entries = `${toBeHex(word, 4)}${zeroPadValue(toBeHex(mask), 32).slice(2)}`;
    const event: StagedEvent = ["revocations", "Revoked", { digest: keccakOf(`${time}`), reason, entries }];
    return this.at(time, { from: REGISTRAR, contract: "revocations", method: "revoke", events: [event] });
  }
}
