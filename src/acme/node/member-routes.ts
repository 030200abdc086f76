/** ACME routes on a validator's main port: the directory's address, and the requests that members send each other. */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { CA_PATH } from "../../ca/core/paths.js";
import type { AcmeService } from "./service.js";
import type { CalledRoute } from "../../committee/node/published.js";

export function acmeMemberRoutes(acme: AcmeService): CalledRoute[] {
  return [
    { method: "GET", path: CA_PATH.acmePlace, handle: () => ({ body: encodeCbor(acme.placeOf("ed25519")) }) },
    {
      method: "POST",
      path: CA_PATH.acmeOpening,
      handle: ({ body }, caller) => ({ body: encodePartialAnswer(acme.openCapsule(body, caller)) }),
    },
    {
      method: "POST",
      path: CA_PATH.acmeChallenge,
      handle: async ({ body }) => {
        await acme.proofs.prove(body);
        return { body: encodeCbor(null) };
      },
    },
  ];
}
