/** Streams the XML parts of an xlsx file (ECMA-376, part 2), with limits against decompression bombs. */
import { TextDecoder } from "node:util";
import zlib from "node:zlib";

import type { Entry, ZipFile } from "yauzl";

import { encodingOf, quotedText } from "../../base/statements/text.js";
import { ListProblem, type ListSource, MAXIMUM_LIST } from "./list-source.js";
import { XmlParser, openZipBytes, openZipFile } from "./zip-xml.js";

const MAXIMUM_PARTS = 10_000;
/** Maximum compression ratio. Real sheets compress by a factor of 5 to 40; deflate can reach 1,000. */
const MAXIMUM_RATIO = 200;
/** Bytes that any file may unpack to, whatever its ratio. */
const ALWAYS_ALLOWED = 16 << 20;
/** Maximum length of the input between two tags, which the parser has to buffer. */
const MAXIMUM_TOKEN = 1 << 20;
const MAXIMUM_DEPTH = 64;
export const SAVE_AGAIN = "Save the list again as xlsx, or as CSV.";

/** Receives names without their prefix, and text with its entities replaced. */
export interface XmlVisitor {
  open(name: string, attribute: (name: string) => string | undefined): void;
  text?(text: string): void;
  close?(name: string): void;
  /** Called after each chunk with the fraction that has been read. Returns whether to stop. */
  pause?(share: number): boolean;
}

export interface WorkbookParts {
  /** Bytes that a file of this size may unpack to. */
  readonly limit: number;
  has(name: string): boolean;
  read(name: string, visitor: XmlVisitor): Promise<void>;
  close(): void;
}

export async function openWorkbookParts(source: ListSource, size: number): Promise<WorkbookParts> {
  const { content, path } = source;
  const options = { lazyEntries: true, autoClose: false };
  const zip = await unpacking("its archive", () =>
    content ? openZipBytes(Buffer.from(content.buffer, content.byteOffset, size), options) : openZipFile(path, options),
  );
  try {
    const limit = Math.min(MAXIMUM_LIST, Math.max(ALWAYS_ALLOWED, MAXIMUM_RATIO * size));
    const entries = await entriesOf(zip, limit);
    return {
      limit,
      has: (name) => entries.has(name.toLowerCase()),
      async read(name, visitor) {
        const entry = entries.get(name.toLowerCase());
        if (entry === undefined)
          throw new ListProblem(`it is not an xlsx workbook: it lacks ${quotedText(name)}`, SAVE_AGAIN);
        await unpacking(`its part ${quotedText(name)}`, () => readPart(zip, entry, visitor));
      },
      close: () => zip.close(),
    };
  } catch (error) {
    zip.close();
    throw error;
  }
}

/**
 * Lists the ZIP entries and checks their declared sizes. The library aborts an entry that exceeds its declared size.
 */
async function entriesOf(zip: ZipFile, limit: number): Promise<Map<string, Entry>> {
  if (zip.entryCount > MAXIMUM_PARTS) {
    throw new ListProblem(`it has ${zip.entryCount} parts, above the limit of ${MAXIMUM_PARTS}`, SAVE_AGAIN);
  }
  const entries = new Map<string, Entry>();
  await unpacking("its archive", async () => {
    for await (const entry of zip.eachEntry()) entries.set(entry.fileName.toLowerCase(), entry);
  });
  const unpacked = [...entries.values()].reduce((sum, entry) => sum + entry.uncompressedSize, 0);
  if (unpacked <= limit) return entries;
  throw new ListProblem(
    `it unpacks to ${unpacked} bytes, above the limit of ${limit} for its size`,
    "Save the list as CSV.",
  );
}

/** Wraps an error thrown by the visitor, so that it is not reported as a damaged file. */
class VisitorError extends Error {}

async function unpacking<Value>(what: string, work: () => Promise<Value>): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof VisitorError) throw error.cause;
    throw new ListProblem(
      `${what} is damaged: ${quotedText(error instanceof Error ? error.message : String(error))}`,
      SAVE_AGAIN,
    );
  }
}

async function readPart(zip: ZipFile, entry: Entry, visitor: XmlVisitor): Promise<void> {
  let [depth, untagged, read, checksum] = [0, 0, 0, 0];
  const visiting = (call: () => void): void => {
    try {
      call();
    } catch (cause) {
      throw new VisitorError("", { cause });
    }
  };
  const parser = new XmlParser()
    .on("openTag", (name, attributes) => {
      untagged = 0;
      if (++depth > MAXIMUM_DEPTH) throw new Error(`more than ${MAXIMUM_DEPTH} nested elements`);
      visiting(() => visitor.open(localName(name), (wanted) => attributeOf(attributes(), wanted)));
    })
    .on("closeTag", (name) => {
      depth--;
      visiting(() => visitor.close?.(localName(name)));
    })
    .on("text", (text) => visiting(() => visitor.text?.(withoutEntities(text))))
    .on("cdata", (text) => visiting(() => visitor.text?.(text)))
    .on("error", (error) => {
      throw error;
    });
  let decoder: TextDecoder | undefined;
  for await (const piece of (await zip.openReadStreamPromise(entry)) as AsyncIterable<Buffer>) {
    decoder ??= new TextDecoder(encodingOf(piece));
    checksum = zlib.crc32(piece, checksum);
    untagged += piece.length;
    parser.write(decoder.decode(piece, { stream: true }));
    if (untagged > MAXIMUM_TOKEN) throw new Error(`more than ${MAXIMUM_TOKEN} bytes without a tag`);
    if (visitor.pause?.((read += piece.length) / entry.uncompressedSize) === true) return;
  }
  parser.end();
  if (checksum !== entry.crc32) throw new Error("wrong checksum");
  if (depth !== 0) throw new Error("an element is not closed");
}

const localName = (name: string): string => name.slice(name.indexOf(":") + 1);

function attributeOf(attributes: Readonly<Record<string, string>>, wanted: string): string | undefined {
  for (const name in attributes) if (localName(name) === wanted) return withoutEntities(attributes[name] as string);
  return undefined;
}

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/**
 * Decodes XML's built-in entities, but none that a file declares. The library's decoder corrupts code points above
 * U+FFFF.
 */
function withoutEntities(text: string): string {
  return text.replace(
    /&(?:#(\d{1,7}|x[0-9a-fA-F]{1,6})|(amp|lt|gt|quot|apos));/g,
    (whole, number?: string, name?: string) => {
      const point = Number(`0${number}`);
      return ENTITIES[name ?? ""] ?? (point <= 0x10_ffff ? String.fromCodePoint(point) : whole);
    },
  );
}
