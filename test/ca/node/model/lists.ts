/** The CRL on which the committee agrees, from the least favourable quorum: its dishonest member denies every serial. */
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import { signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { hexOf } from "../../../../src/ca/record/entries.js";
import type { TickClock } from "../../../../src/ledger/ticks.js";
import { meshId } from "../../core/fixtures.js";
import { agreedList } from "../revocation/agreed-list.js";
import { HEAD_SECONDS } from "./ledger.js";
import type { Run } from "./state.js";

/** Every block is a tick with a head. */
const TICKS = { parameters: { tickSeconds: 1, headSeconds: 1 }, referenceBlock: async (tick: number) => tick };

export interface List {
  readonly bytes: number;
  /** In hexadecimal. */
  readonly serials: ReadonlySet<string>;
  has(serial: Uint8Array): boolean;
}

/** Returns the list, or the reason why there is none. */
export async function currentList({ mesh, honest, now, history }: Run): Promise<List | string> {
  const { ledger, world } = mesh;
  const { projection, block } = ledger;
  const timeOf = async (number: number) => ledger.timeOf(number);
  const lists = new RevocationFiles({
    projection,
    ticks: TICKS as unknown as TickClock,
    generation: 1,
    meshId,
    timeOf,
  });
  const head = { number: block, blockNumber: block, root: meshId, words: 1, issued: now, expires: now + HEAD_SECONDS };
  const reporting = honest.toSpliced(history.length % honest.length, 1);
  const emptyStore = world.issuing.issued;
  const stores = [...reporting.map((number) => mesh.at(number).issued), emptyStore];
  const tbs = await agreedList({ lists, head, finalised: world.signingStatus.expectLedger(), stores }).catch(String);
  if (typeof tbs === "string") return tbs;
  const serials = new Set(decodeCrl(signedBySwarm(tbs, new Uint8Array(64))).entries.map(({ serial }) => hexOf(serial)));
  return { bytes: tbs.length, serials, has: (serial) => serials.has(hexOf(serial)) };
}
