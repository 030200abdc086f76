/**
 * HTTP routes of a custodian (docs/protocol/custody.md, section 5). Clients are identified by their TLS client
 * certificates.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { malformed } from "../../base/encoding/refusal.js";
import { encodeAuditAnswer } from "../core/audit.js";
import { ECDSA_BODY_BYTES } from "../core/ecdsa-requests.js";
import { encodeOperationRequests } from "../core/operation-approval.js";
import { ENVELOPE_BYTES, decodeEnvelope, encodeDelegatedResult } from "../core/delegated-request.js";
import { COMMIT_BODY_BYTES, RUN_BODY_BYTES, encodeCustodyStatus } from "../core/requests.js";
import { RECORD_REQUEST_BYTES, encodeComplete } from "../core/succession.js";
import { REPORT_BYTES } from "../core/signed-part.js";
import { encodeSubkeys } from "../core/subkeys.js";
import type { Route } from "../../base/net/server.js";
import { CUSTODY_PATH } from "../core/paths.js";
import type { CallerOptions } from "../../committee/node/published.js";
import { type Identify, grantingUser, identifier } from "./callers.js";
import type { Custodian } from "./custodian.js";
import { type OperationHandler, operationHandlers } from "./operation-handlers.js";
import { COPY_BYTES } from "../core/directory-copy.js";
import { LABEL_BYTES, encodeHoldings, encodeLabelMessage } from "../core/holdings.js";

type Answer = OperationHandler["answer"];

/** Body size limits for the routes that need more than the server's default. */
const BODY_BYTES: Readonly<Record<string, number>> = {
  [CUSTODY_PATH.run]: RUN_BODY_BYTES,
  [CUSTODY_PATH.finish]: RUN_BODY_BYTES,
  [CUSTODY_PATH.commit]: COMMIT_BODY_BYTES,
  [CUSTODY_PATH.message]: COMMIT_BODY_BYTES,
  [CUSTODY_PATH.ecdsa]: ECDSA_BODY_BYTES,
  [CUSTODY_PATH.report]: REPORT_BYTES,
  [CUSTODY_PATH.record]: RECORD_REQUEST_BYTES,
  [CUSTODY_PATH.copy]: COPY_BYTES,
  [CUSTODY_PATH.label]: LABEL_BYTES,
  [CUSTODY_PATH.granted]: ENVELOPE_BYTES,
  [CUSTODY_PATH.ordered]: ENVELOPE_BYTES,
  [CUSTODY_PATH.coordinate]: ENVELOPE_BYTES,
};

/**
 * Returns the custodian's routes.
 * @param calling verifies the certificates of devices
 */
export function custodyRoutes(
  custodian: Custodian,
  calling?: CallerOptions,
  identify: Identify = identifier(calling),
): Route[] {
  const ofUsers = requestsOfUsers(custodian);
  const answers = new Map<string, Answer>([
    ...ofUsers,
    [CUSTODY_PATH.run, (body, { user }) => custodian.run(body, user)],
    [CUSTODY_PATH.finish, (body, { user }) => custodian.finish(body, user).then(() => encodeCbor(null))],
    [CUSTODY_PATH.address, (body, { user }) => custodian.moves.answer(body, user)],
    [CUSTODY_PATH.held, async (_, { user }) => encodeHoldings(custodian.holdings.list(user))],
    [CUSTODY_PATH.label, async (body, { user }) => encodeLabelMessage(await custodian.holdings.label(body, user))],
    [CUSTODY_PATH.ordered, (body, { user }) => custodian.orders.perform(decodeEnvelope(body), user, identify)],
    [
      CUSTODY_PATH.granted,
      async (encoded, client) => {
        const { authority, path, body } = decodeEnvelope(encoded);
        const answer = ofUsers.get(path);
        if (answer === undefined) throw malformed("envelope.path", "is not a request that a grant permits");
        return answer(body, grantingUser(authority, client, custodian.nowSeconds(), identify));
      },
    ],
  ]);
  const route = (path: string, handle: Route["handle"]): Route => {
    const bodyBytes = BODY_BYTES[path];
    return { method: "POST", path, ...(bodyBytes === undefined ? {} : { bodyBytes }), handle };
  };
  return [
    ...[...answers].map(([path, answer]) =>
      route(path, async ({ body, peer }) => ({ body: await answer(body, identify(peer.certificate)) })),
    ),
    route(CUSTODY_PATH.coordinate, async ({ body, peer, signal }) => ({
      body: encodeDelegatedResult(await custodian.orders.coordinate(body, peer.certificate, identify, signal)),
    })),
  ];
}

/** Requests that any user of a key can make, by their paths. */
function requestsOfUsers(custodian: Custodian): ReadonlyMap<string, Answer> {
  return new Map<string, Answer>([
    ...[...operationHandlers(custodian.operations)].map(([path, { answer }]) => [path, answer] as const),
    [CUSTODY_PATH.report, (body, { user }) => custodian.report(body, user).then(() => encodeCbor(null))],
    [CUSTODY_PATH.record, async (body, { user }) => encodeComplete(await custodian.newestRecord(body, user))],
    [CUSTODY_PATH.beacon, (body, { user }) => custodian.beacons.answer(body, user)],
    [CUSTODY_PATH.status, async (body, { user }) => encodeCustodyStatus(await custodian.status(body, user))],
    [CUSTODY_PATH.subkeys, async (body, { user }) => encodeSubkeys(await custodian.subkeys.list(body, user))],
    [CUSTODY_PATH.copy, (body, { user }) => custodian.directories.answer(body, user)],
    [CUSTODY_PATH.change, async (body, { user, aliases }) => encodeCbor(await custodian.change(body, user, aliases))],
    [
      CUSTODY_PATH.approve,
      async (body, { user, aliases }) => encodeOperationRequests(await custodian.approve(body, user, aliases)),
    ],
    [CUSTODY_PATH.audit, async (body, { user }) => encodeAuditAnswer(await custodian.audit(body, user))],
    [CUSTODY_PATH.delete, async (body, { user, aliases }) => encodeCbor(await custodian.delete(body, user, aliases))],
  ]);
}
