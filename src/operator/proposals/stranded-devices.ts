/** Warns before a re-key of the devices that have no manifest key with which they could enrol again. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { agreedByMoreThan } from "../../base/statements/quorum.js";
import { visibleText } from "../../base/statements/text.js";
import { withSigners } from "../../ca/client/signers.js";
import { type Signers, askPatiently } from "../../ca/client/swarm-signature.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { BATCHES_PER_PAGE, decodeFirstBootBatches } from "../../ca/core/first-boot-batch.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import type { Batch, Projection } from "../../ledger/projection.js";

const PATIENCE_MILLISECONDS = 10_000;
const REMEDY =
  "A device without a manifest key is stranded unless it renews within a day of the re-key. Its registrar then has to run `swarmkeep fleet add NAME --reissue DEVICE --out FILE`, or `fleet code` for an EST client.";

const batchesOf = ({ fleets }: Projection): Batch[] => [...fleets.values()].flatMap(({ batches }) => batches);

/** Returns the lines of the warning. A failure to count is one of them, since it must not prevent a re-key. */
export async function strandingNotes(ledger: MeshLedger): Promise<string[]> {
  try {
    const { projection } = await readMeshState(ledger, { contracts: ["revocations"] });
    return projection.fleets.size === 0
      ? []
      : await withSigners(ledger, (signers) => countStranded(projection, signers));
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return [`Warning: the number of devices without a manifest key is unknown: ${visibleText(error.message)}.`, REMEDY];
  }
}

/** Counts the unrevoked devices of the batches that more than f members list, and says what the count may lack. */
export async function countStranded(
  projection: Projection,
  signers: Pick<Signers, "members" | "client" | "quorum">,
): Promise<string[]> {
  const { n, f } = signers.quorum;
  const answers = await Promise.allSettled(
    signers.members.map(async (member) => listedBy(signers.client(member), projection)),
  );
  const lists = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const listed = new Set(agreedByMoreThan(f, lists.flat()));
  const devices = { firstBoot: 0, others: 0 };
  for (const { base, count } of batchesOf(projection)) {
    const [kind, end] = [listed.has(Number(base)) ? "firstBoot" : "others", Number(base + count)] as const;
    for (let index = Number(base); index < end; index++) if (!projection.bitmap.isRevoked(index)) devices[kind]++;
  }
  const { firstBoot, others } = devices;
  const lines =
    firstBoot === 0
      ? []
      : [`Warning: ${firstBoot} ${firstBoot === 1 ? "device has" : "devices have"} no manifest key.`];
  if (others > 0) {
    const subject = `${others} ${firstBoot === 0 ? "" : "other "}${others === 1 ? "device" : "devices"}`;
    lines.push(
      lists.length < n - f
        ? `Warning: any of ${subject} may have no manifest key: ${lists.length} of ${n} members have reported.`
        : `Not counted: ${subject} with a manifest key, or in first-boot batches from before 0.6.0 whose registrar has not run \`swarmkeep fleet tighten\`.`,
    );
  }
  return lines.length === 0 ? [] : [...lines, REMEDY];
}

/** Returns the bases of a member's batches, each once. Every page has to advance among the ledger's batches. */
async function listedBy(client: ReturnType<Signers["client"]>, projection: Projection): Promise<number[]> {
  const [bases, signal] = [new Set<number>(), AbortSignal.timeout(PATIENCE_MILLISECONDS)];
  for (let from = 0; ;) {
    const request = { method: "GET", path: `${CA_PATH.firstBootBatches}/${from}`, signal } as const;
    const page = decodeFirstBootBatches((await askPatiently(() => client.request(request), signal)).body);
    const batches = page.flatMap((base) => projection.batchOf(BigInt(base)) ?? []);
    for (const { base } of batches) bases.add(Number(base));
    const last = batches.at(-1);
    if (page.length < BATCHES_PER_PAGE || last === undefined || last.base < from) return [...bases];
    from = Number(last.base + last.count);
  }
}
