/**
 * The built pages, read into memory at the start, so that requested paths are never used as paths on this machine. A
 * file is compressed when it is first requested in an encoding. File names contain a hash of the content, so browsers
 * may cache them permanently; the page itself is requested each time.
 */
import { readFileSync, readdirSync, statSync } from "node:fs";
import { extname, join, relative, sep } from "node:path";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";

export interface StaticFile {
  readonly type: string;
  readonly plain: Buffer;
  readonly brotli: Buffer;
  readonly gzip: Buffer;
  /** Whether the file name contains a content hash. */
  readonly hashed: boolean;
}

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".json": "application/json",
  ".md": "text/plain; charset=utf-8",
  ".webmanifest": "application/manifest+json",
};

/** Files by path from the root, such as `/index.html`; empty if the folder does not exist. */
export function readStaticFiles(folder: string): ReadonlyMap<string, StaticFile> {
  let names: string[];
  try {
    names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  } catch {
    return new Map();
  }
  const files = names.map((name) => join(folder, name)).filter((path) => statSync(path).isFile());
  return new Map(
    files.map((path) => {
      const name = `/${relative(folder, path).split(sep).join("/")}`;
      return [name, staticFile(name, readFileSync(path))];
    }),
  );
}

function staticFile(name: string, plain: Buffer): StaticFile {
  let brotli: Buffer | undefined;
  let gzip: Buffer | undefined;
  return {
    type: TYPES[extname(name)] ?? "application/octet-stream",
    plain,
    get brotli(): Buffer {
      return (brotli ??= brotliCompressSync(plain, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }));
    },
    get gzip(): Buffer {
      return (gzip ??= gzipSync(plain));
    },
    hashed: name.startsWith("/assets/"),
  };
}
