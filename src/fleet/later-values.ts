/**
 * Finds the values that a registrar has sent after the backup from which its folder was restored. A page is signed as
 * a whole, so a change of one device would otherwise bring back the earlier names and groups of 127 others.
 */
import { restoredAt } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { statementDigest } from "../base/statements/eip712.js";
import { type Validators, askPatiently } from "../ca/client/swarm-signature.js";
import { type DevicePage, PAGE_DEVICES, type PageKind, decodeDevicePage } from "../ca/core/names/device-page.js";
import type { CommitteeMember } from "../ca/core/committee-list.js";
import { CA_PATH } from "../ca/core/paths.js";
import {
  MAXIMUM_STORED_PAGES_LENGTH,
  PAGES_READ_AT_ONCE,
  decodeStoredPages,
  encodePagesQuery,
} from "../ca/record/stored-pages.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { GatherError, gather } from "../committee/core/gather.js";
import { signerOf } from "../ledger/account.js";
import { whileTransient } from "./deliveries.js";
import { pageStatement } from "./device-pages.js";
import { type AccessSigner, accessSigner } from "./record-access.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { storedSerials, unsentPages } from "./serial-file.js";

export interface PageChoice {
  readonly kind: PageKind;
  readonly fleetId: number;
  readonly pages: Iterable<number>;
}

/**
 * Returns the validators' values on some pages, by device, where they differ from the folder's table. Asks nobody
 * unless the folder was restored.
 * @throws SwarmkeepError `too-few-validators`
 */
export async function laterValues(
  ledger: MeshLedger,
  committee: () => Validators | Promise<Validators>,
  { folder, wallet }: Pick<RegistrarFolder, "folder" | "wallet">,
  { kind, fleetId, pages }: PageChoice,
): Promise<Map<number, string>> {
  const later = new Map<number, string>();
  const restored = await restoredAt(folder.path);
  if (restored === undefined) return later;
  // On an unsent page, the table is ahead of the validators.
  const unsent = new Set(await unsentPages(folder.path, fleetId, kind));
  const wanted = [...new Set(pages)].filter((page) => !unsent.has(page));
  if (wanted.length === 0) return later;
  const { serials: stored } = await storedSerials(folder.path, fleetId, kind);
  const isOwn = (page: DevicePage): boolean => {
    const statement = pageStatement({ ...page, fleetId }, kind);
    const digest = statementDigest(ledger.separator("fleets"), "HostNameRule", statement);
    return signerOf(digest, page.signature) === wallet.address;
  };
  const [validators, accessAt] = [await committee(), accessSigner({ ledger, wallet, fleetId })];
  for (let next = 0; next < wanted.length; next += PAGES_READ_AT_ONCE) {
    const part = wanted.slice(next, next + PAGES_READ_AT_ONCE);
    const answered = (await readPages(validators, accessAt, kind, part)).sort((a, b) => b.issued - a.issued);
    for (const number of part) {
      const newest = answered.find((one) => one.page === number && isOwn(one));
      // A page from after the restore is this folder's own. If it differs, the members have lost a newer version.
      if (newest === undefined || newest.issued > restored + CLOCK_SKEW_SECONDS) continue;
      for (let i = 0; i < PAGE_DEVICES; i++) {
        const [index, value] = [number * PAGE_DEVICES + i, newest.values[i] ?? ""];
        if (value !== (stored.get(index) ?? "")) later.set(index, value);
      }
    }
  }
  return later;
}

/**
 * Collects the members' versions of some pages, without verifying them. Each page was stored by t members, so any t
 * answers include that of an honest member which has it.
 */
async function readPages(
  validators: Validators,
  accessAt: AccessSigner,
  kind: PageKind,
  pages: readonly number[],
): Promise<DevicePage[]> {
  const [{ members, quorum }, found] = [validators, [] as DevicePage[]];
  async function ask(member: CommitteeMember, signal: AbortSignal): Promise<void> {
    const body = encodePagesQuery({ ...(await accessAt(member.account)), kind: kind.name, pages });
    const request = {
      method: "POST",
      path: CA_PATH.storedPages,
      maximumAnswerBytes: MAXIMUM_STORED_PAGES_LENGTH,
    } as const;
    const send = () => validators.client(member).request({ ...request, body, signal });
    const answer = await whileTransient(() => askPatiently(send, signal), signal);
    found.push(...decodeStoredPages(answer.body).map((one) => decodeDevicePage(one, kind)));
  }
  try {
    await gather({ members, needed: quorum.t, spare: members.length, ask });
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    const reasons = new Set(error.failures.map((one) => (one.error as Error).message));
    throw new SwarmkeepError(
      `${error.good} of the ${quorum.t} required validators showed their ${kind.what}, which a restored folder has to compare with its own: ${[...reasons].join("; ")}`,
      { kind: "network", code: "too-few-validators", advice: "Run the command again." },
    );
  }
  return found;
}
