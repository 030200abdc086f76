/** Parameters in the paths and queries of requests. */
import { HttpError } from "./error-body.js";

/** @throws HttpError `bad-request` */
export function indexParameter(text: string | undefined, what = "index"): number {
  if (text !== undefined && /^(0|[1-9][0-9]{0,14})$/.test(text)) return Number(text);
  throw new HttpError(`${JSON.stringify((text ?? "").slice(0, 40))} is not a valid ${what}`, {
    status: 400,
    kind: "usage",
    code: "bad-request",
    advice: "Use a decimal number.",
  });
}
