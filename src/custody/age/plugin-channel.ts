/** The stanzas in which age and a plugin talk, over the plugin's standard input and output (C2SP, age-plugin). */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { BODY_COLUMNS, type Stanza, encodeStanza, fromBase64 } from "../core/age-format.js";

/** Limit of all input from age, for headers with thousands of recipients. */
const MAXIMUM_INPUT_BYTES = 1 << 20;
/** Maximum line length. The longest known line, with a post-quantum key, has about 1,500 characters. */
const MAXIMUM_LINE = 8_192;

export interface PluginStreams {
  readonly input: AsyncIterable<Uint8Array>;
  write(text: string): void;
}

/** The connection to age. Its methods throw SwarmkeepError `age-protocol`. */
export class PluginChannel {
  readonly #stanzas: AsyncGenerator<Stanza, undefined>;
  readonly #write: (text: string) => void;

  constructor({ input, write }: PluginStreams) {
    this.#stanzas = stanzasOf(input);
    this.#write = write;
  }

  /** Reads the protocol's first phase, in which age sends commands until `done`. */
  async commands(): Promise<Stanza[]> {
    const all: Stanza[] = [];
    for (let one = await this.#next(); one.words[0] !== "done"; one = await this.#next()) all.push(one);
    return all;
  }

  /** Sends a command to age in the protocol's second phase, which the plugin drives, and returns age's response. */
  send(words: readonly string[], body: Uint8Array | string): Promise<Stanza> {
    this.#write(encodeStanza({ words, body: typeof body === "string" ? new TextEncoder().encode(body) : body }));
    return this.#next();
  }

  /** Reports a problem to age. @param words `error` and its subject, which aborts age, or `msg`, which does not */
  async report(words: readonly string[], error: unknown): Promise<void> {
    await this.send(words, explain(error));
  }

  /** Prompts the user for a secret through age. Returns undefined if there is no answer. */
  async askSecret(question: string): Promise<string | undefined> {
    const { words, body } = await this.send(["request-secret"], question);
    return words[0] === "ok" ? new TextDecoder().decode(body) : undefined;
  }

  end(): void {
    this.#write(encodeStanza({ words: ["done"], body: new Uint8Array() }));
  }

  async #next(): Promise<Stanza> {
    const { value } = await this.#stanzas.next();
    if (value === undefined) throw notOfAge("it ends too early");
    return value;
  }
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
