/**
 * The protocol between age and its plugins (C2SP, age-plugin), state machine `identity-v1`: age sends identities and the stanzas of
 * a file's header, then the plugin sends file keys or errors. Both talk in stanzas, over the plugin's standard input and output.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import {
  BODY_COLUMNS,
  type Stanza,
  type WrappedFileKey,
  decodeAgeIdentity,
  decodeFileKeyStanza,
  encodeStanza,
  fromBase64,
} from "../core/age-format.js";
import type { KeyRecord } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decryptFileKey } from "./age-decryption.js";
import type { KeyAccess } from "../client/custody-keys.js";
import { presentKeys } from "../client/deleted-keys.js";

/** Limit of all input from age, for headers with thousands of recipients. */
const MAXIMUM_INPUT_BYTES = 1 << 20;
/** The longest known line has a post-quantum key of 1,500 characters. */
const MAXIMUM_LINE = 8_192;
const EMPTY = new Uint8Array();

export interface AgePluginOptions {
  readonly input: AsyncIterable<Uint8Array>;
  write(text: string): void;
  /**
   * Opens the client's folder, which `close` closes.
   * @param askSecret asks the person in front of age; undefined if nobody answers
   */
  open(askSecret: (question: string) => Promise<string | undefined>): Promise<KeyAccess & { close(): void }>;
}

/** Serves age until it has all file keys. @throws SwarmkeepError `age-protocol` */
export async function unwrapForAge({ input, write, open }: AgePluginOptions): Promise<void> {
  const commands = stanzasOf(input);
  const next = async (): Promise<Stanza> => {
    const { value } = await commands.next();
    if (value === undefined) throw notOfAge("it ends too early");
    return value;
  };
  const send = async (words: readonly string[], body: Uint8Array | string = EMPTY): Promise<Stanza> => {
    write(encodeStanza({ words, body: typeof body === "string" ? new TextEncoder().encode(body) : body }));
    return next();
  };
  const sendError = async (words: readonly string[], error: unknown): Promise<void> => {
    await send(["error", ...words], explain(error));
  };

  const identities: string[] = [];
  const files = new Map<string, Stanza[]>();
  for (let command = await next(); command.words[0] !== "done"; command = await next()) {
    const [type, first = "", ...others] = command.words;
    if (type === "add-identity") identities.push(first);
    if (type === "recipient-stanza") {
      files.set(first, [...(files.get(first) ?? []), { words: others, body: command.body }]);
    }
  }

  const keyIds = new Set<Uint8Array | undefined>();
  let isWrong = false;
  for (const [i, identity] of identities.entries()) {
    try {
      keyIds.add(decodeAgeIdentity(identity));
    } catch (error) {
      isWrong = true;
      await sendError(["identity", `${i}`], error);
    }
  }
  const wrapped = new Map<string, WrappedFileKey[]>();
  for (const [file, stanzas] of files) {
    const found: WrappedFileKey[] = [];
    let malformed = false;
    for (const [i, stanza] of stanzas.entries()) {
      try {
        const one = decodeFileKeyStanza(stanza);
        if (one !== undefined) found.push(one);
      } catch (error) {
        malformed = true;
        await sendError(["stanza", file, `${i}`], error);
      }
    }
    if (!malformed && found.length > 0) wrapped.set(file, found);
  }

  if (!isWrong && wrapped.size > 0) {
    try {
      const access = await open(async (question) => {
        const { words, body } = await send(["request-secret"], question);
        return words[0] === "ok" ? new TextDecoder().decode(body) : undefined;
      });
      try {
        const records = await recordsOf(access, [...keyIds]);
        for (const [file, stanzas] of wrapped) {
          const fileKey = await firstFileKey(access, records, stanzas);
          if (fileKey !== undefined) await send(["file-key", file], fileKey);
        }
      } finally {
        await access.close();
      }
    } catch (error) {
      await sendError(["internal"], error);
    }
  }
  write(encodeStanza({ words: ["done"], body: EMPTY }));
}

async function firstFileKey(
  { custodians }: KeyAccess,
  records: readonly KeyRecord[],
  stanzas: readonly WrappedFileKey[],
): Promise<Uint8Array | undefined> {
  for (const record of records) {
    const fileKey = await decryptFileKey(custodians, record, stanzas);
    if (fileKey !== undefined) return fileKey;
  }
  return undefined;
}

/** The keys that identities name; undefined names all X25519 keys. @throws SwarmkeepError `age-key` */
async function recordsOf(access: KeyAccess, keyIds: readonly (Uint8Array | undefined)[]): Promise<KeyRecord[]> {
  const { folder } = access;
  const stored = await presentKeys(access, "noted");
  const all = stored.flatMap((key) => (key.record?.plan.kind === "x25519" ? [key.record] : []));
  if (keyIds.includes(undefined) && all.length > 0) return all;
  const named = keyIds.map((id) => all.find(({ plan }) => id !== undefined && equalBytes(plan.keyId, id)));
  const known = named.filter((record) => record !== undefined);
  if (known.length === named.length) return known;
  throw new SwarmkeepError(`${folder.path} does not have the X25519 key that decrypts the file`, {
    kind: "usage",
    code: "age-key",
    advice: "Set SWARMKEEP_DATA to the folder of the client that has the key, or run `swarmkeep keys add` there.",
  });
}

function explain(error: unknown): string {
  if (error instanceof SwarmkeepError) return `${error.message} (${error.code}). ${error.advice}`;
  return error instanceof Error ? error.message : String(error);
}

async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<string, undefined> {
  let [rest, length] = ["", 0];
  for await (const part of input) {
    length += part.length;
    const lines = (rest + Buffer.from(part).toString("latin1")).split("\n");
    rest = lines.pop() ?? "";
    if (length > MAXIMUM_INPUT_BYTES || rest.length > MAXIMUM_LINE) throw notOfAge("it is too long");
    yield* lines;
  }
}

async function* stanzasOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Stanza, undefined> {
  const lines = linesOf(input);
  for await (const line of lines) {
    const words = line.split(" ").slice(1);
    if (!line.startsWith("-> ") || words.includes(""))
      throw notOfAge("a stanza does not begin with an arrow and words");
    let text = "";
    for (let isOpen = true; isOpen;) {
      const { value } = await lines.next();
      if (value === undefined || value.length > BODY_COLUMNS) throw notOfAge("the body of a stanza does not end");
      text += value;
      isOpen = value.length === BODY_COLUMNS;
    }
    const body = fromBase64(text);
    if (body === undefined) throw notOfAge("the body of a stanza is not in base64");
    yield { words, body };
  }
}

function notOfAge(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the input does not follow the protocol of age's plugins: ${problem}`, {
    kind: "usage",
    code: "age-protocol",
    advice: "Let age start this program: age --decrypt -j swarmkeep FILE.",
  });
}
