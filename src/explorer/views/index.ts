/** Lists the servers of all views. Each subfolder is one view. */
import type { ViewServer } from "../view.js";
import { view as addresses } from "./addresses/server.js";
import { view as api } from "./api/server.js";
import { view as attestation } from "./attestation/server.js";
import { view as blocks } from "./blocks/server.js";
import { view as ceremonies } from "./ceremonies/server.js";
import { view as certificates } from "./certificates/server.js";
import { view as contracts } from "./contracts/server.js";
import { view as draws } from "./draws/server.js";
import { view as events } from "./events/server.js";
import { view as fleets } from "./fleets/server.js";
import { view as gas } from "./gas/server.js";
import { view as inventory } from "./inventory/server.js";
import { view as keys } from "./keys/server.js";
import { view as overview } from "./overview/server.js";
import { view as revocation } from "./revocation/server.js";
import { view as service } from "./service/server.js";
import { view as shards } from "./shards/server.js";
import { view as swarm } from "./swarm/server.js";
import { view as transactions } from "./transactions/server.js";
import { view as trends } from "./trends/server.js";
import { view as validators } from "./validators/server.js";

/** In the order in which searches query them. */
export const VIEWS: readonly ViewServer[] = [
  addresses,
  api,
  attestation,
  blocks,
  ceremonies,
  certificates,
  contracts,
  draws,
  events,
  fleets,
  gas,
  inventory,
  keys,
  overview,
  revocation,
  service,
  shards,
  swarm,
  transactions,
  trends,
  validators,
];
