/**
 * Guards what a batch loses when a list replaces its inventory. A device without its serial number cannot be revoked by
 * it, and `fleet add` would register that number again.
 */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { isSameLabel } from "./labels.js";
import type { ReturningList } from "./returning-list.js";
import type { Matching } from "./row-matching.js";
import { type StoredRow, storedPositions } from "./stored-rows.js";

const SHOWN_COLUMNS = 5;

export class Discarded {
  readonly #list: ReturningList;
  readonly #matching: Matching;
  readonly #trustsOrder: boolean;
  #headings: readonly string[] = [];
  #first: string | undefined;
  #serials = 0;

  /** @param trustsOrder whether the user has said that the rows are in the order of the indexes */
  constructor(list: ReturningList, matching: Matching, trustsOrder: boolean) {
    [this.#list, this.#matching, this.#trustsOrder] = [list, matching, trustsOrder];
  }

  /** @param serial the device's next serial number; null if it stays @throws SwarmkeepError `bad-inventory` */
  note({ index, cells: [former = ""], headings }: StoredRow, serial: string | null): void {
    this.#headings = headings;
    if (former === "" || serial === null || isSameLabel("serial", former, serial)) return;
    const { rowOf, matchedBy, isByOrderAlone } = this.#matching;
    const device = `device ${index}, ${quotedText(former)}`;
    if (rowOf(index) === undefined && matchedBy !== "key" && matchedBy !== "index") {
      const advice = "Give each device a row. `swarmkeep fleet add ... --update` corrects some devices of its fleet.";
      throw this.#refusal(`has no row for ${device}, which would lose its serial number`, advice);
    }
    if (isByOrderAlone && !this.#trustsOrder) {
      const advice =
        "Name the column of the known serial numbers with --column serial=HEADING, or add a column `index`. If the rows are in the order of the indexes, give --column index=none.";
      throw this.#refusal(`has no known label, not even that of ${device}, so its rows are ambiguous`, advice);
    }
    this.#first ??= `device ${index} is no longer ${quotedText(former)}, ${serial === "" ? "and has no serial number" : `but ${quotedText(serial)}`}`;
    this.#serials++;
  }

  warnings(): string[] {
    const more = this.#serials > 1 ? `; ${this.#serials - 1} further devices also lose theirs` : "";
    const serials = `${this.#first}${more}. If that is a mistake, import the previous list again`;
    const kept = new Set(storedPositions(this.#list.headings, this.#headings));
    const columns = this.#headings.filter((_, at) => !kept.has(at));
    const shown =
      columns.slice(0, SHOWN_COLUMNS).map(quotedText).join(", ") + (columns.length > SHOWN_COLUMNS ? " and more" : "");
    return [
      ...(this.#first === undefined ? [] : [serials]),
      ...(columns.length === 0 ? [] : [`the list lacks, and so erases, these columns: ${shown}`]),
    ];
  }

  #refusal(problem: string, advice: string): SwarmkeepError {
    const { path } = this.#list;
    return new SwarmkeepError(`${path} ${problem}`, {
      kind: "usage",
      code: "bad-inventory",
      advice,
      details: { path },
    });
  }
}
