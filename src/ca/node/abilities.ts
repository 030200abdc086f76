/**
 * Serves `GET /v1/abilities` (docs/protocol/http.md, section 1). Validators and registrars of 0.7.0 ask for this list
 * before they use a feature, and avoid a member that omits its name. Later versions never ask, so the list is fixed.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import type { CalledRoute } from "../../committee/node/published.js";
import { CA_PATH } from "../core/paths.js";

const ABILITIES: readonly string[] = [
  "second-list-format",
  "common-names",
  "key-types",
  "any-key",
  "issuer-end",
  "listed-names",
  "not-after",
  "own-names",
  "factory-keys",
  "new-key",
  "single-revocation",
  "tightened-fleets",
  "small-devices",
  "signed-uses",
  "outage-budget",
  "joint-shards",
  "fleet-settings",
];

export const abilitiesRoute: CalledRoute = {
  method: "GET",
  path: CA_PATH.abilities,
  handle: () => ({ body: encodeCbor([...ABILITIES]) }),
};
