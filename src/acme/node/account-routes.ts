/** Routes for accounts (RFC 8555, section 7.3). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { HttpError } from "../../base/net/error-body.js";
import type { Answer, Exchange, Route } from "../../base/net/server.js";
import { refused } from "../../base/statements/errors.js";
import type { Accounts } from "./accounts.js";
import { contactsOf } from "./contacts.js";
import { badRequest, canonicalKey, expectSignedBy, expectStrongKey, payloadOf } from "./jws.js";
import { type Orders, statusOfOrder } from "./orders.js";
import { problemAnswer } from "./problems.js";
import { newKeyIn } from "./records/account-history.js";
import { type Requests, json } from "./requests.js";
import type { Subscriber } from "./subscriber.js";

export function accountRoutes(requests: Requests, accounts: Accounts, orders: Orders): Route[] {
  const { nonces } = requests;
  const urlOf = (path: string, account: Uint8Array): string =>
    requests.url(`${path}?id=${Buffer.from(account).toString("base64url")}`);
  const answer = (account: Uint8Array, fields: { status: string; contact: readonly string[] }, more = {}): Answer =>
    json(
      { status: fields.status, contact: fields.contact, orders: urlOf("orders", account), ...more },
      { headers: { location: urlOf("account", account) } },
    );

  return [
    requests.post("new-account", async (sent, _exchange, proven) => {
      const { jwk } = sent.jws.header;
      if (jwk === undefined) throw badRequest("it has no jwk, the key of the account");
      const key = canonicalKey(jwk);
      expectStrongKey(key);
      expectSignedBy(key, sent.jws);
      const { history, isNew } = await accounts.register(sent, key, nonces);
      proven(history.grant.index);
      if (!isNew) return answer(history.creation.account, history);
      const { externalAccountBinding } = payloadOf(sent.jws);
      return { ...answer(history.creation.account, history, { externalAccountBinding }), status: 201 };
    }),
    requests.signed(
      "account",
      async (signed, exchange) => {
        const { subscriber, payload = {} } = signed;
        expectOwn(subscriber, exchange);
        // Some clients post the whole account object, so store a change only if a value differs.
        const isEnd = payload["status"] === "deactivated";
        const [contact, wanted] = [accounts.contactOf(subscriber), isEnd ? undefined : contactsOf(payload)];
        if (isEnd || (wanted !== undefined && !(await accounts.hasContact(subscriber, wanted)))) {
          return answer(subscriber.account, await accounts.change(subscriber, signed, nonces));
        }
        await accounts.adopt(subscriber, signed);
        return answer(subscriber.account, { status: "valid", contact });
      },
      { isDecisive: true },
    ),
    requests.signed("key-change", async (signed) => {
      const { subscriber, jws } = signed;
      const key = newKeyIn(jws, subscriber.key);
      expectStrongKey(key);
      const other = await accounts.withKey(key, { isCertain: true });
      if (other === undefined) return answer(subscriber.account, await accounts.change(subscriber, signed, nonces));
      const conflict = new HttpError("an account has or had the new key", {
        status: 409,
        kind: "usage",
        code: "key-in-use",
        advice: "Generate a new key.",
      });
      return { ...problemAnswer(conflict), headers: { location: urlOf("account", other.creation.account) } };
    }),
    requests.signed("orders", ({ subscriber }, exchange) => {
      expectOwn(subscriber, exchange);
      const listed = orders.of(subscriber).filter((order) => statusOfOrder(order) !== "invalid");
      return json({ orders: listed.map(({ id }) => requests.url(`order/${id}`)) });
    }),
  ];
}

function expectOwn({ account }: Subscriber, { query }: Exchange): void {
  if (equalBytes(Buffer.from(query.get("id") ?? "", "base64url"), account)) return;
  throw refused(
    "other-account",
    "the request is signed by a different account from the one in its URL",
    "Use the URL of your account.",
  );
}
