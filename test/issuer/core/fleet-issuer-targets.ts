import * as fleet from "../../../src/issuer/core/fleet-issuer.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const signature = new Uint8Array(65).fill(7);
const choices: readonly fleet.FleetIssuer[] = [
  { fleetId: 3, issued: 1_800_000_000, issuer: "p256", uriName: true, signature },
  { fleetId: 2 ** 53 - 1, issued: 2 ** 53 - 1, issuer: "ed25519", uriName: false, signature },
];

export const fleetIssuerTargets: readonly FuzzTarget[] = [
  fuzzTarget(
    "decodeFleetIssuer",
    choices.map(fleet.encodeFleetIssuer),
    fleet.decodeFleetIssuer,
    fleet.encodeFleetIssuer,
  ),
  fuzzTarget(
    "decodeFleetIssuers",
    [choices, []].map(fleet.encodeFleetIssuers),
    fleet.decodeFleetIssuers,
    fleet.encodeFleetIssuers,
  ),
];
