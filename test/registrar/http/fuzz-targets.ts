import { decodeRequestBody } from "../../../src/registrar/http/request-text.js";
import { parsePreferredWait } from "../../../src/registrar/http/waiting.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const BODY = '{"devices":["Zähler \\ud83d\\ude00"]}';
const field = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

export const apiTargets: readonly FuzzTarget[] = [
  ...(["utf-8", "utf-16le", "latin1"] as const).map((charset) =>
    fuzzTarget("decodeRequestBody", [Buffer.from(BODY, charset)], (bytes) =>
      decodeRequestBody(bytes, { "content-type": `application/json; charset=${charset}` }),
    ),
  ),
  fuzzTarget("parsePreferredWait", [Buffer.from('respond-async; a, wait="5"')], (bytes) =>
    parsePreferredWait(field(bytes)),
  ),
];
