/**
 * The explorer of one mesh: starts index, follower and server, and stops them in order. The index is the explorer's
 * SQLite database of the mesh's blocks, transactions and events.
 */
import { fileURLToPath } from "node:url";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

import type { Endpoint } from "../ledger/endpoint.js";
import type { MoveEvidence } from "../ledger/places.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { type CompanionAddresses, companionsOf } from "../base/runtime/mesh-file.js";
import type { AlertSettings } from "./alerts/file.js";
import { AlertWatch } from "./alerts/watch.js";
import { AttestationReader } from "./attestation-reader.js";
import { Database } from "./database.js";
import { Follower } from "./follower.js";
import { FundsReader, watchedAccounts } from "./funds-reader.js";
import { HealthReader } from "./health-reader.js";
import type { Labels } from "./labels.js";
import { askMembers, nameMembers } from "./member-reader.js";
import { Live } from "./live.js";
import { ArtifactFolders } from "./project/artifact-folders.js";
import { RegistrarAccess, type WithAnswers } from "./registrar-access.js";
import { RequestRecord } from "./requests/record.js";
import { contextOf, startExplorerServer } from "./server.js";
import { readStaticFiles } from "./static-files.js";
import type { IndexStatus } from "./status.js";
import { VIEWS } from "./views/index.js";
import { type Trust, openCommandEndpoints, sameAddress } from "../ledger/endpoints/group.js";

export interface ExplorerOptions extends CompanionAddresses, Trust {
  /** `http(s)://` or `ws(s)://` of a node, or of several, of which a quorum has to agree. */
  readonly rpc: string | readonly string[];
  /**
   * WebSocket URL on which the node announces new blocks. Defaults to `rpc` with a WebSocket scheme; if that does not
   * work, the node is polled every second.
   */
  readonly webSocket?: string;
  /** Address of the TrustAnchor. */
  readonly anchor: string;
  /** The mesh file's data for authenticating the successor contracts to which the mesh has moved. */
  readonly moveEvidence?: MoveEvidence | undefined;
  readonly chainId: bigint;
  /** First block of the index: no event of the mesh may be older. */
  readonly firstBlock?: number;
  /**
   * How many of the newest blocks, revocation heads and checkpoints the index keeps, counted separately for each. Older
   * blocks with other activity of the mesh are kept too.
   */
  readonly retained?: number | undefined;
  /** Folder of the index; in memory if not given. */
  readonly folder?: Pick<DataFolder, "file">;
  /** The address to listen on. Defaults to loopback. */
  readonly host?: string;
  readonly port: number;
  /** Polling interval in milliseconds without a WebSocket. */
  readonly pollMs?: number;
  readonly now?: () => number;
  /** Called for every change of status. */
  readonly onStatus?: (status: IndexStatus) => void;
  /** Folder of the built pages. */
  readonly pages?: string;
  readonly labels?: Labels;
  /** Folders of a Hardhat project's artifacts, with which pages decode that project's contracts. */
  readonly artifacts?: readonly string[] | undefined;
  /** Whether it asks validators for their state at the addresses in the registry. */
  readonly asksValidators?: boolean;
  readonly alerts?: AlertSettings;
  /** URLs of the validators' metrics, on their side ports. */
  readonly metrics?: readonly string[];
  /** Source of a registrar's private data; the explorer then listens only on loopback. */
  readonly registrar?: WithAnswers | undefined;
  /** Data folder of a custody client, whose ratings of custodians are private too. */
  readonly customerFolder?: string | undefined;
  /** Called for problems with the delivery of alerts, with metrics, with artifacts, and with one of several endpoints. */
  readonly onProblem?: (message: string) => void;
}

export interface RunningExplorer {
  readonly url: string;
  /** Address of the registrar's inventory, with the access key in its fragment; undefined without a registrar. */
  readonly inventoryUrl: string | undefined;
  /** Address of the keys in custody, with the access key in its fragment; undefined without a customer's folder. */
  readonly keysUrl: string | undefined;
  status(): IndexStatus;
  close(): Promise<void>;
}

const INDEX_FILE = "index.sqlite";
const ALERTS_FILE = "alerts.json";
const REQUESTS_FILE = "requests.sqlite";
const DEFAULT_POLL = 1_000;
/** Validators' health is read once per this many ledger polls. */
const POLLS_PER_HEALTH = 5;
const FUNDS_MILLISECONDS = 60_000;

export async function startExplorer(options: ExplorerOptions): Promise<RunningExplorer> {
  const { rpc, anchor, chainId, folder, firstBlock = 0, pollMs = DEFAULT_POLL, onStatus } = options;
  const endpoint = openCommandEndpoints(
    { ...options, rpc: [rpc].flat(), chainId },
    {
      // A subscription's connection carries requests only if it has the address of its endpoint.
      webSocketOf: (url) => options.webSocket ?? sameAddress(url),
      log: { warn: (_state, message) => options.onProblem?.(message) },
    },
  );
  const database = await Database.open(folder?.file(INDEX_FILE) ?? ":memory:");
  const live = new Live();
  const follower = new Follower({
    endpoint,
    anchor,
    database,
    views: VIEWS,
    firstBlock,
    retained: options.retained,
    moveEvidence: options.moveEvidence,
    companions: companionsOf(options),
    pollMs,
    onChange(status, events) {
      live.tell(status, events);
      onStatus?.(status);
    },
  });
  const { host = "127.0.0.1", port, now, customerFolder } = options;
  const labels = new Map(options.labels);
  const health = new HealthReader(
    options.metrics ?? [],
    now,
    options.asksValidators ? (time) => askMembers(database, time, labels) : undefined,
    (names) => nameMembers(database, names, labels),
  );
  const funds = new FundsReader(endpoint, () => (follower.status.phase === "live" ? watchedAccounts(database) : []));
  const registrar = options.registrar && new RegistrarAccess(options.registrar);
  let requests: RequestRecord | undefined;
  try {
    requests = await requestsOf(options);
    const files = readStaticFiles(options.pages ?? pagesFolder());
    const artifacts = await artifactsOf(options);
    const server = await startExplorerServer({
      artifacts,
      host,
      port,
      database,
      follower,
      live,
      files,
      endpoint,
      labels,
      health,
      funds,
      registrar,
      customerFolder,
      ...(requests === undefined ? {} : { requests }),
      ...(now === undefined ? {} : { now }),
    });
    const watch = await watchOf(options, {
      url: server.url,
      database,
      follower,
      endpoint,
      health,
      funds,
      labels,
    }).catch(async (error: unknown) => {
      // Close the server, which would otherwise keep the process alive after this failed start.
      await server.close();
      throw error;
    });
    const attestations = new AttestationReader({
      database,
      urls: options.metrics ?? [],
      isPresent: () => follower.mesh?.views.some(({ manifest }) => manifest.name === "attestation") === true,
      everyMs: pollMs,
    });
    const ended = Promise.all([
      follower.run(),
      watch?.run(),
      requests?.run(),
      attestations.run(),
      health.run(POLLS_PER_HEALTH * pollMs),
      funds.run(POLLS_PER_HEALTH * pollMs, FUNDS_MILLISECONDS),
    ]);
    return {
      url: server.url,
      inventoryUrl: registrar && `${server.url}/inventory#key=${server.key}`,
      keysUrl: customerFolder && `${server.url}/keys#key=${server.key}`,
      status: () => follower.status,
      async close() {
        watch?.close();
        attestations.close();
        health.close();
        funds.close();
        follower.close();
        endpoint.close();
        await server.close();
        await registrar?.close();
        requests?.close();
        await ended;
        database.close();
      },
    };
  } catch (error) {
    follower.close();
    endpoint.close();
    live.close();
    requests?.close();
    database.close();
    throw error;
  }
}

/** Reads the artifacts once, so that a wrong path or a broken file is reported at the start. */
async function artifactsOf({
  artifacts,
  onProblem = () => undefined,
}: ExplorerOptions): Promise<ArtifactFolders | undefined> {
  if (artifacts === undefined) return undefined;
  const folders = new ArtifactFolders(artifacts, onProblem);
  await folders.read();
  return folders;
}

async function requestsOf(options: ExplorerOptions): Promise<RequestRecord | undefined> {
  const { metrics = [], folder, now = () => Date.now() / 1000, onProblem = () => undefined } = options;
  if (metrics.length === 0) return undefined;
  return RequestRecord.open({ urls: metrics, path: folder?.file(REQUESTS_FILE) ?? ":memory:", now, onProblem });
}

/** Watches the mesh if there are rules of alerts. */
async function watchOf(
  { alerts, anchor, folder, now = () => Date.now() / 1000, onProblem = () => undefined }: ExplorerOptions,
  {
    url,
    ...parts
  }: {
    url: string;
    database: Database;
    follower: Follower;
    endpoint: Endpoint;
    health: HealthReader;
    funds: FundsReader;
    labels: Labels;
  },
): Promise<AlertWatch | undefined> {
  if (alerts === undefined) return undefined;
  const { follower } = parts;
  return AlertWatch.open({
    settings: alerts,
    origin: { url, mesh: anchor },
    path: folder?.file(ALERTS_FILE),
    observe: () => ({
      now: now(),
      status: follower.status,
      context: follower.mesh === undefined ? undefined : contextOf({ ...parts, now }),
    }),
    onProblem,
  });
}

/** `dist/pages`: beside the built program, or in the checkout if the sources are run. */
function pagesFolder(): string {
  for (let folder = dirname(fileURLToPath(import.meta.url)); folder !== dirname(folder); folder = dirname(folder)) {
    const pages = [join(folder, "pages"), join(folder, "dist", "pages")].find((path) =>
      existsSync(join(path, "index.html")),
    );
    if (pages !== undefined) return pages;
  }
  return "";
}
