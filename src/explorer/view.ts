/**
 * A view: one subject of the explorer, in one folder under `views/`: `view.ts` (name, position in the menu and types of
 * its answers), `server.ts` (tables and routes) and `page.tsx`. It is hidden if the mesh lacks its contracts.
 */
import type { Endpoint } from "../ledger/endpoint.js";
import type { Release } from "../ledger/release.js";
import type { AnyContractName, MeshAddresses } from "../ledger/contracts.js";
import type { Database } from "./database.js";
import type { Decoder, MeshContracts } from "./decoding.js";
import type { FundsReader } from "./funds-reader.js";
import type { HealthReader } from "./health-reader.js";
import type { Args } from "./json.js";
import type { Labels } from "./labels.js";
import type { ArtifactFolders } from "./project/artifact-folders.js";
import type { IndexStatus } from "./status.js";
import type { RegistrarAccess } from "./registrar-access.js";
import type { RequestRecord } from "./requests/record.js";
import type { Parametrized, Query } from "./query.js";
import type { Manifest } from "./manifest.js";
import type { Found } from "./found.js";

/** An event for views. */
export interface IndexedEvent {
  readonly id: number;
  readonly block: number;
  readonly time: number;
  readonly hash: string;
  readonly contract: AnyContractName;
  /** Release of the contract. */
  readonly release: Release;
  readonly name: string;
  readonly args: Args;
  /** The complete log; `args` may be truncated. */
  readonly raw: { readonly topics: readonly string[]; readonly data: string };
}

/** Data available to routes. */
export interface ViewContext {
  readonly database: Database;
  readonly endpoint: Endpoint;
  readonly addresses: MeshContracts;
  /** The contract addresses of the original deployment, by which devices identify the mesh. */
  readonly first: MeshAddresses;
  readonly decoder: Decoder;
  /** Display names that the operator has given to accounts and fleets. With the access key, also the registrar's fleets. */
  readonly labels: Labels;
  /** Artifacts of a user's own contracts, if the operator gave their folders. */
  readonly artifacts?: Pick<ArtifactFolders, "read"> | undefined;
  /** Names of the available views. */
  readonly views: ReadonlySet<string>;
  /** Answered certificate requests, if the operator gave the addresses of validators' metrics. */
  readonly requests?: Pick<RequestRecord, "served">;
  /** State of the validators and of the P-256 issuer, as the validators report it. */
  readonly health?: Pick<HealthReader, "reports" | "issuer"> | undefined;
  readonly funds?: Pick<FundsReader, "balances"> | undefined;
  /** Set only for a request that has the access key for a registrar's data. */
  readonly registrar?: Pick<RegistrarAccess, "use"> | undefined;
  /** Set if the explorer has a custody client's data; with its folder only for a request that has the access key. */
  readonly customer?: { readonly folder?: string };
  /** All available routes by subject. */
  readonly routes: readonly RouteGroup[];
  status(): IndexStatus;
  /** Seconds since 1970. */
  now(): number;
}

/** Definition of a route, by which the server checks requests, and from which the page of the API is generated. */
export interface RouteDefinition extends Parametrized {
  /** The path, relative to `/api`. */
  readonly path: string;
  /** Describes the response on the API reference page. */
  readonly about: string;
  /** POST is used only for arguments that do not fit into a path; it changes nothing. */
  readonly method?: "GET" | "POST";
  /** Describes when the route returns 404; undefined if it never does. */
  readonly missing?: string;
  /** Body of a POST. */
  readonly body?: { readonly about: string; readonly example: unknown };
  /** Whether the node is asked: the route then fails if the node is unavailable. */
  readonly asksNode?: boolean;
}

export interface RouteGroup {
  readonly title: string;
  readonly routes: readonly RouteDefinition[];
}

export interface ViewRoute extends RouteDefinition {
  answer(context: ViewContext, query: Query): unknown;
}

export interface ViewServer {
  readonly manifest: Manifest;
  /** Whether the mesh has the required contracts. Default: always. */
  present?(addresses: MeshContracts): boolean;
  /** `CREATE TABLE IF NOT EXISTS` statements for its tables. */
  readonly tables?: string;
  /** Adds an event to the view's tables. The core tables may already be several hundred blocks ahead. */
  apply?(database: Database, event: IndexedEvent): void;
  /**
   * Called after the events of some blocks.
   * @param newest row id of the newest transaction of each sender
   */
  noteSenders?(database: Database, newest: ReadonlyMap<string, number>): void;
  /** Removes data from blocks above `block`. */
  forgetAbove?(database: Database, block: number): void;
  /**
   * Deletes old rows that accumulate even in an idle mesh.
   * @param time of the newest block
   */
  trim?(database: Database, time: number): void;
  readonly routes: readonly ViewRoute[];
  /** Results for a search text. */
  search?(context: ViewContext, text: string): readonly Found[];
  /** Results from the node for a hash that no view has found. @param hash `0x` and 64 digits, in lower case */
  searchNode?(context: ViewContext, hash: string): Promise<readonly Found[]>;
  /** Results from a registrar's data, which come first. @param hasOthers whether other views found something, and left nothing out */
  searchPrivately?(context: ViewContext, text: string, hasOthers: boolean): Promise<readonly Found[]>;
}
