/**
 * The routes below `sys` and `auth` that clients of the transit engine use. "Sealed" means that a key has too few
 * reachable custodians.
 */
import { createHash } from "node:crypto";

import { type Clock, seconds } from "../../base/runtime/clock.js";
import type { Health } from "./health.js";
import type { Mount, Mounts } from "./mounts.js";
import { type Reader, duration, filled, text, texts, unset } from "./parameters.js";
import { type Answer, type PathParts, type Route, answerWith, route } from "./route.js";
import type { Grant } from "./tokens.js";
import { type Fields, TransitError, quoted, shortened } from "./values.js";
import { MAXIMUM_TTL, type WrappedAnswers } from "./wrapping.js";

/**
 * The Vault version that this server reports, and that the tests compare it with. Clients use it to select features.
 */
const VERSION = "2.0.1";
const NEVER = "0001-01-01T00:00:00Z";
const MAXIMUM_PATHS = 256;

export interface SystemCall {
  readonly parts: PathParts;
  readonly token: string;
  /** The token's permissions. Empty on routes that need no token. */
  readonly grant: Grant;
  /** TLS pin of the agent's custody client. */
  readonly pin: Uint8Array;
  readonly mounts: Mounts;
  readonly health: Health;
  readonly wrapped: WrappedAnswers;
  readonly clock: Clock;
  /** Returns the token's capabilities at a path, by Vault's names. */
  capabilities(path: string): Promise<readonly string[]>;
}

/** An identifier in the form of a UUID that stays the same for one client. */
function uuidOf({ pin }: SystemCall, subject: string): string {
  const digits = createHash("sha256").update(pin).update(subject).digest("hex");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

function cluster(call: SystemCall): Fields {
  return { initialized: true, version: VERSION, cluster_name: "swarmkeep", cluster_id: uuidOf(call, "") };
}

const statusCode: Reader<number> = (value) => {
  if (/^[2-5][0-9]{2}$/.test(String(value))) return Number(value);
  throw new TransitError("");
};

/** Health parameters for Vault cluster states that this server never has. They are accepted and ignored. */
const OTHER_STATES = {
  ...Object.fromEntries(["standbyok", "perfstandbyok", "drsecondaryok"].map((name) => [name, text])),
  ...Object.fromEntries(
    ["standby", "performancestandby", "drsecondary", "uninit", "haunhealthy", "removed"].map((state) => [
      `${state}code`,
      statusCode,
    ]),
  ),
};

const health = route(
  { method: "GET", path: "sys/health", needs: "none" },
  { ...OTHER_STATES, activecode: statusCode, sealedcode: statusCode },
  async (call: SystemCall, { activecode = 200, sealedcode = 503 }) => {
    const { isAvailable } = await call.health.check();
    const body = {
      ...cluster(call),
      sealed: !isAvailable,
      standby: false,
      performance_standby: false,
      replication_performance_mode: "disabled",
      replication_dr_mode: "disabled",
      server_time_utc: seconds(call.clock),
      enterprise: false,
      echo_duration_ms: 0,
      clock_skew_ms: 0,
      replication_primary_canary_age_ms: 0,
    };
    return { status: isAvailable ? activecode : sealedcode, body };
  },
);

const sealStatus = route({ method: "GET", path: "sys/seal-status", needs: "none" }, {}, async (call: SystemCall) => {
  const { isAvailable, needed, shares } = await call.health.check();
  const seal = { type: "shamir", sealed: !isAvailable, t: needed, n: shares, progress: 0, nonce: "" };
  const rest = { build_date: NEVER, migration: false, recovery_seal: false, storage_type: "custody" };
  return { status: 200, body: { ...cluster(call), ...seal, ...rest } };
});

const init = route({ method: "GET", path: "sys/init", needs: "none" }, {}, () => ({
  status: 200,
  body: { initialized: true },
}));

const leader = route({ method: "GET", path: "sys/leader", needs: "none" }, {}, () => {
  const standby = { performance_standby: false, performance_standby_last_remote_wal: 0 };
  const addresses = { leader_address: "", leader_cluster_address: "" };
  return { status: 200, body: { ha_enabled: false, is_self: false, active_time: NEVER, ...addresses, ...standby } };
});

/** Builds a `sys` response, in which Vault repeats the `data` fields at the top level. */
function systemAnswer(data: Fields): Answer {
  return { status: 200, body: { ...data, ...answerWith(data, { type: "system" }).body } };
}

function describeMount(call: SystemCall, { path, description }: Mount, ttl = 0): Fields {
  const uuid = uuidOf(call, path);
  return {
    type: "transit",
    description,
    uuid,
    accessor: `transit_${uuid.slice(0, 8)}`,
    config: { default_lease_ttl: ttl, force_no_cache: false, max_lease_ttl: ttl },
    options: {},
    local: false,
    seal_wrap: false,
    external_entropy_access: false,
    deprecation_status: "supported",
    plugin_version: "",
    running_plugin_version: `v${VERSION}+builtin.vault`,
    running_sha256: "",
  };
}

const MOUNT = "(?<mount>.+?)/?";

const listMounts = route({ method: "GET", path: "sys/mounts", needs: "token" }, {}, async (call: SystemCall) =>
  systemAnswer(Object.fromEntries((await call.mounts.all()).map((one) => [`${one.path}/`, describeMount(call, one)]))),
);

const readMount = route(
  { method: "GET", path: `sys/mounts/${MOUNT}`, needs: "token" },
  {},
  async (call: SystemCall) => {
    const { mount: path = "" } = call.parts;
    const mount = await call.mounts.of(path);
    if (mount?.path !== path) throw new TransitError(`No secret engine mount at ${shortened(path)}/`);
    return systemAnswer(describeMount(call, mount));
  },
);

/** The Vault CLI calls this route to find the engine that serves a path. */
const findMount = route(
  { method: "GET", path: `sys/internal/ui/mounts/${MOUNT}`, needs: "token" },
  {},
  async (call: SystemCall) => {
    const { mount: path = "" } = call.parts;
    const mount = await call.mounts.of(path);
    if (mount !== undefined)
      return answerWith({ ...describeMount(call, mount, MAXIMUM_TTL), path: `${mount.path}/` }, { type: "" });
    throw new TransitError(
      `preflight capability check returned 403, please ensure client's policies grant access to path ${quoted(`${path}/`)}`,
      403,
    );
  },
);

const OF_STORAGE = unset("a mount has no leases, plugins or storage of its own");

const enableMount = route(
  { method: "POST", path: `sys/mounts/${MOUNT}`, needs: "mount" },
  {
    type: filled,
    description: text,
    config: OF_STORAGE,
    options: OF_STORAGE,
    local: OF_STORAGE,
    seal_wrap: OF_STORAGE,
    external_entropy_access: OF_STORAGE,
    plugin_name: OF_STORAGE,
    plugin_version: OF_STORAGE,
  },
  async ({ mounts, parts }: SystemCall, { type, description = "" }) => {
    if (type === undefined) throw new TransitError("backend type must be specified as a string");
    if (type !== "transit") throw new TransitError(`plugin not found in the catalog: ${shortened(type)}`);
    await mounts.enable(parts["mount"] ?? "", description);
    return { status: 204 };
  },
);

const disableMount = route(
  { method: "DELETE", path: `sys/mounts/${MOUNT}`, needs: "mount" },
  {},
  async ({ mounts, parts }: SystemCall) => {
    const mount = (await mounts.all()).find(({ path }) => path === parts["mount"]);
    if (mount !== undefined) await mounts.disable(mount);
    return { status: 204 };
  },
);

const lookupSelf = route({ method: "GET", path: "auth/token/lookup-self", needs: "token" }, {}, (call: SystemCall) => {
  const { token, grant } = call;
  const data = {
    id: token,
    accessor: uuidOf(call, `token ${token}`),
    type: "service",
    display_name: "token",
    path: "auth/token/create",
    policies: grant.isRoot ? ["root"] : grant.operations,
    meta: grant.keys === undefined ? null : { keys: grant.keys.join(" ") },
    creation_time: grant.since,
    issue_time: new Date(1_000 * grant.since).toISOString(),
    expire_time: null,
    creation_ttl: 0,
    explicit_max_ttl: 0,
    ttl: 0,
    num_uses: 0,
    entity_id: "",
    orphan: true,
    renewable: false,
  };
  return answerWith(data, { type: "token" });
});

const renewSelf = route(
  { method: "POST", path: "auth/token/renew-self", needs: "token" },
  { increment: duration },
  () => {
    throw new TransitError("lease is not renewable");
  },
);

const capabilitiesSelf = route(
  { method: "POST", path: "sys/capabilities-self", needs: "token" },
  { paths: texts, path: texts, token: filled },
  async (call: SystemCall, { paths = [], path = [], token = call.token }) => {
    const all = [...paths, ...path];
    if (token !== call.token) throw new TransitError('"token" must be the token of the request');
    if (all.length === 0) throw new TransitError("paths must be supplied");
    if (all.length > MAXIMUM_PATHS) throw new TransitError(`paths has more than ${MAXIMUM_PATHS} entries`);
    const entries: [string, readonly string[]][] = [];
    for (const one of all) entries.push([one, await call.capabilities(one)]);
    return systemAnswer({ ...Object.fromEntries(entries), ...(all.length === 1 && { capabilities: entries[0]?.[1] }) });
  },
);

/** Routes that look up and unwrap a wrapped response. The wrapping token is their only credential. */
const wrapping = (["lookup", "unwrap"] as const).map((action) =>
  route(
    { method: "POST", path: `sys/wrapping/${action}`, needs: "none" },
    { token: filled },
    (call: SystemCall, { token = call.token }) => call.wrapped[action](token),
  ),
);

export const SYSTEM_ROUTES: readonly Route<SystemCall>[] = [
  health,
  sealStatus,
  init,
  leader,
  listMounts,
  readMount,
  findMount,
  enableMount,
  disableMount,
  lookupSelf,
  renewSelf,
  capabilitiesSelf,
  ...wrapping,
];
