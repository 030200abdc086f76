/** Names a file that has another content than its option takes. Decoders know only fields, and advise programmers. */
import { Refusal } from "../../base/encoding/refusal.js";

/**
 * Returns the result of `decode`.
 * @param expected such as "a revocation proof"
 * @throws Refusal `malformed` or `wrong-kind` with the file's name and this advice
 */
export function decodeFile<T>(path: string, expected: string, advice: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof Refusal) || !["malformed", "wrong-kind"].includes(cause.code)) throw cause;
    const { code, message, field } = cause;
    const name = path === "-" ? "the standard input" : path;
    throw new Refusal(code, `${name} is not ${expected}: ${message}`, { advice, cause, ...(field && { field }) });
  }
}
