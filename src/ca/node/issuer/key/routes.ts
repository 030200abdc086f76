/** HTTP routes for the P-256 issuer's key (docs/protocol.md, sections 9 and 27.3). */
import { MAXIMUM_MESSAGE } from "../../../../base/crypto/ecdsa/types.js";
import { encodeCbor } from "../../../../base/encoding/cbor.js";
import { indexParameter } from "../../../../base/net/parameters.js";
import { type CalledRoute, type Caller, expectValidator } from "../../../../committee/node/published.js";
import { ISSUER_KEY_PATH } from "../../../core/issuer/key-messages.js";
import { MAXIMUM_RECORD_LENGTH, encodeIssuerRecords } from "../../../core/issuer/record.js";
import { keyPending } from "./errors.js";
import type { IssuerKeys } from "./issuer-keys.js";

/**
 * @param keys returns undefined until this validator has an issuer chain
 * @param onBehind called when a validator shows that the mesh may have one
 */
export function keyRoutes(keys: () => IssuerKeys | undefined, onBehind: () => void): CalledRoute[] {
  const expectKeys = (): IssuerKeys => {
    const opened = keys();
    if (opened !== undefined) return opened;
    onBehind();
    throw keyPending("issuer chain");
  };
  const accountOf = (caller: Caller): string => expectValidator(caller).account.toLowerCase();
  const admit: CalledRoute["admit"] = (_, caller) => {
    const account = accountOf(caller);
    expectKeys().admit(account);
  };
  return [
    {
      method: "GET",
      path: `${ISSUER_KEY_PATH.records}/:number`,
      handle({ parameters }) {
        const number = indexParameter(parameters["number"]);
        return { body: keys()?.records(number) ?? encodeIssuerRecords([]) };
      },
    },
    {
      method: "POST",
      path: ISSUER_KEY_PATH.records,
      bodyBytes: MAXIMUM_RECORD_LENGTH,
      admit: (exchange, caller) => (caller.kind === "validator" ? admit(exchange, caller) : undefined),
      async handle({ body }, caller) {
        if (caller.kind === "validator") await expectKeys().takeRecord(accountOf(caller), body);
        else await expectKeys().takeCandidate(body);
        return { body: encodeCbor(null) };
      },
    },
    {
      method: "POST",
      path: `${ISSUER_KEY_PATH.step}/:epoch`,
      bodyBytes: MAXIMUM_MESSAGE,
      admit,
      handle: async ({ parameters, body }, caller) => ({
        body: await expectKeys().step(indexParameter(parameters["epoch"]), accountOf(caller), body),
      }),
    },
  ];
}
