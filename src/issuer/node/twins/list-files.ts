/** Twins of the newest complete and delta CRL under each issuer, on disk and in memory, and their routes. */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { pemParts } from "../../../base/encoding/pem-parts.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { entityTag } from "../../../base/net/caching.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import { PUBLIC_FILE, makeFolder, readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../../../base/runtime/clock.js";
import { systemCode } from "../../../base/runtime/errors.js";
import { Pace } from "../../../base/runtime/pace.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import type { IssuerChain } from "../../core/chain.js";
import { MAXIMUM_CRL_TWIN_LENGTH, decodeCrlTwin } from "../../core/crl-twin.js";
import { TWIN_PATH } from "../../core/twin-api.js";
import type { PublishedFile } from "../../../ca/node/revocation/x509-files.js";
import { expectUnexpiredList } from "../../../ca/node/revocation/list-expiry.js";
import { historyOf } from "../../../ca/node/revocation/list-history.js";
import { type ServedFile, fileAnswer, fileOrChanges } from "../../../ca/node/revocation/x509-routes.js";
import type { ChainStore } from "../chain-store.js";

/** Identifies an issuer's complete CRL or its delta CRL. */
export interface ListName {
  readonly issuer: number;
  readonly isDelta: boolean;
}

const FILE_NAME = /^([1-9]\d{0,9})(-delta)?\.crl$/;
const fileName = ({ issuer, isDelta }: ListName): string => `${issuer}${isDelta ? "-delta" : ""}.crl`;

async function describe(content: Uint8Array, previous?: PublishedFile): Promise<PublishedFile> {
  const { tbs, number, base, thisUpdate, nextUpdate } = decodeCrlTwin(content);
  const history = base === undefined ? await historyOf(content, previous?.history) : undefined;
  return { content, tbs, number, modified: thisUpdate, until: nextUpdate, etag: entityTag(content), history };
}

async function inPem(lists: readonly Uint8Array[], { until }: PublishedFile): Promise<ServedFile> {
  const [parts, pace] = [[] as Uint8Array[], new Pace("urgent")];
  for (const list of lists) {
    for (const part of pemParts("X509 CRL", list)) {
      parts.push(utf8ToBytes(part));
      await pace.step();
    }
  }
  const content = concatBytes(...parts);
  return { content, etag: entityTag(content), until };
}

export class ListFiles {
  readonly #folder: string;
  readonly #chain: Pick<ChainStore, "current">;
  readonly #clock: Clock;
  /** The published CRLs, keyed by file name. */
  readonly #files = new Map<string, PublishedFile>();
  readonly #writes = new WorkQueue();
  /** The cached PEM file with all CRLs. It is rebuilt when a CRL or the issuer chain changes, or a CRL expires. */
  #all: { readonly chain: IssuerChain; readonly count: number; readonly file: Promise<ServedFile> } | undefined;

  private constructor(folder: string, chain: Pick<ChainStore, "current">, clock: Clock) {
    this.#clock = clock;
    this.#folder = folder;
    this.#chain = chain;
  }

  /**
   * Loads the stored CRLs. A damaged file is ignored, and is replaced with the next revocation head.
   * @param folder is created when the first CRL is stored
   */
  static async open(folder: string, chain: Pick<ChainStore, "current">, clock = systemClock): Promise<ListFiles> {
    const lists = new ListFiles(folder, chain, clock);
    const names = await readdir(folder).catch((error: unknown) => {
      if (systemCode(error) === "ENOENT") return [];
      throw error;
    });
    for (const name of names.filter((one) => FILE_NAME.test(one))) {
      try {
        lists.#files.set(name, await describe(await readLimited(join(folder, name), MAXIMUM_CRL_TWIN_LENGTH)));
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
      }
    }
    return lists;
  }

  get(name: ListName): PublishedFile | undefined {
    return this.#files.get(fileName(name));
  }

  /** Returns the number of the stored list; 0 for none. */
  numberOf(name: ListName): number {
    return this.get(name)?.number ?? 0;
  }

  /** Stores a verified twin unless it is not newer, and removes the lists of issuers that have left the chain. */
  put(name: ListName, content: Uint8Array): Promise<void> {
    return this.#writes.run(async () => {
      if (decodeCrlTwin(content).number <= this.numberOf(name)) return;
      const file = await describe(content, this.#files.get(fileName(name)));
      await makeFolder(this.#folder);
      await writeAtomically(join(this.#folder, fileName(name)), content, PUBLIC_FILE);
      this.#files.set(fileName(name), file);
      this.#all = undefined;
      for (const stored of [...this.#files.keys()].filter((one) => !this.#isInChain(one))) {
        this.#files.delete(stored);
        await rm(join(this.#folder, stored), { force: true });
      }
    });
  }

  /** Returns the history of the complete list with this file name, if it is served. */
  history(name: string): PublishedFile["history"] {
    return this.#isInChain(name) ? this.#files.get(name)?.history : undefined;
  }

  /** The download routes, for the TLS ports and the plain HTTP port. */
  get routes(): FileRoute[] {
    return [
      {
        path: TWIN_PATH.allLists,
        handle: async () => fileAnswer(await this.#allLists(), "application/x-pem-file"),
      },
      {
        path: `${TWIN_PATH.list}:name`,
        handle: (request) =>
          fileOrChanges(this.#expect(request.parameters["name"] ?? ""), "application/pkix-crl", request),
      },
    ];
  }

  #isInChain(name: string): boolean {
    const number = Number(FILE_NAME.exec(name)?.[1]);
    return this.#chain.current()?.issuers.some((issuer) => issuer.number === number) === true;
  }

  /**
   * Returns the CRL twin with this file name.
   * @throws HttpError `issuer-unknown` (404), `no-crl-twin` and `head-stale` (503)
   */
  #expect(name: string): PublishedFile {
    if (!this.#isInChain(name)) {
      throw new HttpError(`${JSON.stringify(name.slice(0, 40))} is not a list of an issuer in this validator's chain`, {
        status: 404,
        kind: "usage",
        code: "issuer-unknown",
        advice: `Use the address in the certificate, or ${TWIN_PATH.allLists}.`,
      });
    }
    const file = this.#files.get(name);
    expectUnexpiredList(file, this.#clock);
    if (file !== undefined) return file;
    throw noList(`list ${name} of the P-256 issuer`);
  }

  /**
   * Returns the complete CRLs of all issuers and of the root in one PEM file. An issuer without a valid CRL is omitted, so
   * that it does not block the CRLs of the others.
   */
  #allLists(): Promise<ServedFile> {
    const chain = this.#chain.current();
    const stored = (chain?.issuers ?? []).flatMap(
      ({ number }) => this.#files.get(fileName({ issuer: number, isDelta: false })) ?? [],
    );
    const lists = stored.filter(({ until }) => seconds(this.#clock) < until);
    if (lists.length === 0) expectUnexpiredList(stored.at(-1), this.#clock);
    if (chain === undefined || lists.length === 0) throw noList("list of a P-256 issuer");
    if (this.#all?.chain === chain && this.#all.count === lists.length) return this.#all.file;
    const ofRoots = [chain.rootCrl, chain.overlap?.rootCrl].flatMap((list) => (list ? [list.encoded] : []));
    const parts = [...lists.toReversed().map((list) => list.content), ...ofRoots];
    const newest = lists.reduce((one, other) => (one.number > other.number ? one : other));
    this.#all = { chain, count: lists.length, file: inPem(parts, newest) };
    return this.#all.file;
  }
}

function noList(what: string): HttpError {
  return new HttpError(`this validator has no ${what} yet`, {
    status: 503,
    kind: "network",
    code: "no-crl-twin",
    advice:
      "Members sign it with each revocation head once the issuer is certified; try again, or ask another validator.",
  });
}
