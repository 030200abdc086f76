/** HTTP routes for the P-256 issuer's key (docs/protocol/http.md, section 1; docs/protocol/issuer.md, section 3). */
import { MAXIMUM_MESSAGE } from "../../../base/crypto/ecdsa/types.js";
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { encodeError, statusOf } from "../../../base/net/error-body.js";
import { indexParameter } from "../../../base/net/parameters.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type CalledRoute, type Caller, expectValidator } from "../../../committee/node/published.js";
import { ISSUER_KEY_PATH } from "../../core/key-messages.js";
import { MAXIMUM_RECORD_LENGTH, encodeIssuerRecords } from "../../core/record.js";
import { type StepResult, decodeSteps, encodeStepResults } from "../../core/step-batch.js";
import { keyPending } from "./errors.js";
import type { IssuerKeys } from "./issuer-keys.js";
import { typed } from "../../../base/net/server-errors.js";

/**
 * Returns the routes.
 * @param keys returns undefined until this validator has an issuer chain
 * @param onBehind called when another validator's request suggests that an issuer chain exists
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
      method: "GET",
      path: `${ISSUER_KEY_PATH.termKey}/:epoch`,
      async handle({ parameters }) {
        const [epoch, opened] = [indexParameter(parameters["epoch"]), keys()];
        if (opened === undefined) throw keyPending("issuer chain");
        return { body: await opened.ownTermKey(epoch) };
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
    {
      method: "POST",
      path: `${ISSUER_KEY_PATH.batch}/:epoch`,
      bodyBytes: MAXIMUM_MESSAGE,
      admit,
      handle: async ({ parameters, body }, caller) => ({
        body: await answerBatch(expectKeys(), indexParameter(parameters["epoch"]), accountOf(caller), body),
      }),
    },
  ];
}

/** Answers several threshold ECDSA requests concurrently, so that their database writes share one transaction. */
async function answerBatch(keys: IssuerKeys, epoch: number, caller: string, body: Uint8Array): Promise<Uint8Array> {
  const results = decodeSteps(body).map(async (step, position): Promise<StepResult> => {
    try {
      // Each step counts against the caller's rate limit. The route has already admitted the first step.
      if (position > 0) keys.admit(caller);
      return { status: 200, body: await keys.step(epoch, caller, step) };
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      return { status: statusOf(error), body: encodeError(typed(error)) };
    }
  });
  return encodeStepResults(await Promise.all(results));
}
