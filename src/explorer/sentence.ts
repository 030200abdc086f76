/** Descriptions as sequences of text and links, created by the server and rendered by the pages. */

/** Kinds of entities with their own page. */
export type LinkKind =
  | "address"
  | "validator"
  | "tenant"
  | "block"
  | "transaction"
  | "device"
  | "fleet"
  | "grant"
  | "ceremony"
  | "epoch"
  | "contract"
  /**
   * A shard map: fleet, subject (0 for the whole fleet, or a device's index + 1) and optionally version, as in "1/0" or
   * "1/0/2".
   */
  | "shards"
  /** Customer and key: "0x.../0x...". */
  | "key";

export type Part = string | { readonly kind: LinkKind; readonly value: string; readonly label?: string };

export type Sentence = readonly Part[];

/** Creates a sentence from text and links: `` say`${address(a)} joined` ``. */
export function say(texts: TemplateStringsArray, ...parts: (Part | readonly Part[] | number)[]): Part[] {
  return texts.flatMap((text, i) => {
    const part = parts[i];
    const after: readonly Part[] =
      part === undefined ? [] : Array.isArray(part) ? part : [typeof part === "number" ? String(part) : (part as Part)];
    return [...(text === "" ? [] : [text]), ...after];
  });
}

export function link(kind: LinkKind, value: string, label?: string): Part {
  return label === undefined ? { kind, value } : { kind, value, label };
}
