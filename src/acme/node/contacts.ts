/** Contacts of accounts (RFC 8555, section 7.3). Validators return them to the account, and send no mail. */
import { HttpError } from "../../base/net/error-body.js";
import { type JsonObject, badRequest } from "./jws.js";

const MAXIMUM_CONTACTS = 10;
/** One address without header fields (RFC 6068), of at most 254 characters (RFC 5321). */
const MAILTO = /^mailto:(?=.{3,254}$)[\w.!#$%&'*+/=^`{|}~-]+@[a-z0-9-]+(\.[a-z0-9-]+)*$/i;

/**
 * Validates and returns the contacts in a request.
 * @returns undefined if the request has none
 * @throws HttpError `bad-jws`, `bad-contact`, `unsupported-contact`
 */
export function contactsOf({ contact }: JsonObject): string[] | undefined {
  if (contact === undefined || contact === null) return undefined;
  if (!Array.isArray(contact) || contact.length > MAXIMUM_CONTACTS || contact.some((one) => typeof one !== "string")) {
    throw badRequest(`contact is not a list of up to ${MAXIMUM_CONTACTS} URLs`);
  }
  const wrong = (contact as string[]).find((one) => !MAILTO.test(one));
  if (wrong === undefined) return contact as string[];
  const about = {
    status: 400,
    kind: "usage",
    advice: "Use one address in each, such as mailto:ops@example.com.",
  } as const;
  const shown = JSON.stringify(wrong.slice(0, 80));
  if (/^mailto:/i.test(wrong))
    throw new HttpError(`the contact ${shown} is not one mail address`, { ...about, code: "bad-contact" });
  throw new HttpError(`the contact ${shown} is not a mailto URL`, { ...about, code: "unsupported-contact" });
}
