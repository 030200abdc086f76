/** Key shards in a daemon: their store, and in a validator the signatures for shard maps and joint keys. */
import { toHex0x } from "../../base/encoding/hex.js";
import { MeshReader } from "../../ledger/mesh-reader.js";
import { indexParameter } from "../../base/net/parameters.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { SHARD_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { CalledRoute, DaemonHost, DaemonModule } from "../../committee/node/published.js";
import type { IssuingHost } from "../../ca/node/published.js";
import { confirmMaster } from "./approved-masters.js";
import { holderRoutes } from "./holder-routes.js";
import { Holding, type HoldingOptions } from "./holding.js";
import { jointRoutes } from "./joint-routes.js";
import { JointTurns } from "./joint-turns.js";
import { MapProver } from "./map-prover.js";
import { askingDevice, mapForSubject, signMap } from "./map-signing.js";
import { reportSecondHolders } from "./second-holders.js";
import { type IpfsSettings, type ShardStoreOptions, openIpfsKeys, openShardStore } from "./shard-store.js";
import { proveShardMaps } from "../ledger/map-proof.js";
import { ShardMapState } from "../ledger/shard-map-state.js";

/** Default maximum of shards in bytes that a validator stores for devices. */
const VALIDATOR_QUOTA_BYTES = 2 ** 30;

/**
 * Opens a validator's shard module. It stores shards of all fleets, and divides its storage limit among their
 * registrars.
 */
export async function openValidatorShards(
  host: DaemonHost<IssuingHost>,
  settings: { readonly shardQuotaBytes?: number; readonly ipfs?: IpfsSettings },
): Promise<DaemonModule> {
  const member = await host.connect();
  const { context, source, keys } = member;
  const { shardQuotaBytes: quota = VALIDATOR_QUOTA_BYTES } = settings;
  const ipfs = settings.ipfs && { settings: settings.ipfs, keys: await openIpfsKeys(host.folder, keys.sealer) };
  const holding = await openHolding(host, { quota, ipfs }, { quota });
  const reader = new MeshReader(source, context.places);
  const maps = new MapProver((versions, header) => proveShardMaps(reader, versions, header));
  const { store, refusals } = member.issuing.issued;
  const turns = await JointTurns.open(store, host);
  turns.onSecondHolder = reportSecondHolders(refusals, member.metrics, host.log);
  const routes: CalledRoute[] = [
    {
      method: "GET",
      path: `${SHARD_PATH.map}/:fleet/:subject`,
      handle: ({ parameters: { fleet, subject } }) => ({
        body: mapForSubject(member, indexParameter(fleet), indexParameter(subject)),
        maximumAge: 1,
      }),
    },
    {
      method: "POST",
      path: SHARD_PATH.mapSign,
      handle: async ({ body, query }) => ({
        body: encodePartialAnswer(await signMap({ ...member, maps }, body, askingDevice(query))),
      }),
    },
    {
      method: "POST",
      path: `${SHARD_PATH.master}/:fleet`,
      async handle({ body, parameters: { fleet } }) {
        const message = await confirmMaster(host.folder.file("approvals"), context.meshId, indexParameter(fleet), body);
        return { body: encodePartialAnswer(member.signingStatus.inOffice().signer.partial(message)) };
      },
    },
  ];
  return {
    routes: [...routes, ...jointRoutes({ ...member, maps, turns, refusals }), ...holding.routes],
    async onFinalised(finalised) {
      await holding.onFinalised?.(finalised);
      await turns.deleteExpired(member.nowSeconds());
    },
  };
}

/** Opens the shard module of a stand-alone holder, which stores shards only for fleets whose registrar has added it. */
export function openHolderShards(
  host: DaemonHost,
  store: Pick<ShardStoreOptions, "quota" | "ipfs">,
  hasCaughtUp: () => boolean,
): Promise<DaemonModule> {
  const pin = toHex0x(host.identity.pin);
  const isOffered = (fleetId: number): boolean => {
    if (!hasCaughtUp()) throw catchingUp();
    return host.projection
      .stateOf(ShardMapState)
      .offered(BigInt(fleetId))
      .some(({ tlsPin }) => tlsPin.toLowerCase() === pin);
  };
  return openHolding(host, store, { isOffered });
}

async function openHolding(
  { folder, projection, witnessed, log, atEnd, connect }: DaemonHost,
  settings: Pick<ShardStoreOptions, "quota" | "ipfs">,
  rules: Pick<HoldingOptions, "quota" | "isOffered">,
): Promise<DaemonModule> {
  projection.register(ShardMapState);
  const { context, calling, nowSeconds } = await connect();
  const store = await openShardStore({ ...settings, folder, meshId: context.meshId, log });
  atEnd(() => store.close());
  const holding = new Holding({ ...rules, context, ledger: calling.ledger, store, nowSeconds, witnessed });
  return {
    routes: holderRoutes(holding, calling),
    async onFinalised() {
      const deleted = await holding.deleteExpired();
      if (deleted.length > 0) log.info({ deleted }, "expired shards deleted");
    },
  };
}

/**
 * A transient error for use during start-up. The holder may not have read its own registration yet, and a refusal would
 * make the registrar give up.
 */
function catchingUp(): SwarmkeepError {
  return new SwarmkeepError("this holder is still reading the ledger after its start", {
    kind: "network",
    code: "ledger-away",
    advice: "Try again in a moment.",
  });
}
