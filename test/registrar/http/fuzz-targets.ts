import { bodyText, expectDecodableUrl } from "../../../src/registrar/http/request-text.js";
import { preferredSeconds } from "../../../src/registrar/http/waiting.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const BODY = '{"devices":["Zähler \\ud83d\\ude00"]}';
const field = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

export const apiTargets: readonly FuzzTarget[] = [
  ...(["utf-8", "utf-16le", "latin1"] as const).map((charset) =>
    fuzzTarget("bodyText", [Buffer.from(BODY, charset)], (bytes) => bodyText(bytes, { "content-type": `application/json; charset=${charset}` })),
  ),
  fuzzTarget("expectDecodableUrl", [Buffer.from("/Z%C3%A4hler?a=%25")], (bytes) => expectDecodableUrl(field(bytes))),
  fuzzTarget("preferredSeconds", [Buffer.from('respond-async; a, wait="5"')], (bytes) => preferredSeconds(field(bytes))),
];
