/** The part of stubbed validators that signs and stores fleets' settings, and stores cells. It checks nothing. */
import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { refused } from "../../../src/base/statements/errors.js";
import {
  decodeFleetSettings,
  decodeSettingsRecord,
  decodeSettingsRequest,
  settingsDigest,
} from "../../../src/ca/core/fleet-settings.js";
import { PAGE_DEVICES, PROFILE_CELLS, decodeDevicePage } from "../../../src/ca/core/names/device-page.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { decodePagesQuery } from "../../../src/ca/record/stored-pages.js";
import { encodePartialAnswer } from "../../../src/committee/core/api.js";
import { labelOf } from "../../../src/fleet/profiles/standing.js";
import { GROUP_SECRET } from "../../contracts/mesh.js";

const STEPS: Readonly<Record<string, string>> = {
  [CA_PATH.profileCells]: "cells",
  [CA_PATH.fleetSettings]: "record",
  [CA_PATH.enrolmentCodes]: "codes",
};

export class ProfileMembers {
  readonly #separator: Uint8Array;
  readonly #pages = new Map<number, Uint8Array>();
  /** By fleet. */
  readonly records = new Map<number, Uint8Array>();
  /** By device index. */
  readonly cells = new Map<number, string>();
  /** The uploads that the first member has accepted, and its questions about settings. */
  readonly steps: string[] = [];
  /** An upload that all members refuse. */
  fault: "cells" | "record" | undefined;

  constructor(separator: Uint8Array) {
    this.#separator = separator;
  }

  profileOf(fleet: number): string | undefined {
    const record = this.records.get(fleet);
    return record && labelOf(decodeFleetSettings(decodeSettingsRecord(record).settings).profile);
  }

  /** Returns undefined for the requests that the other stubs answer. */
  answer(seat: number, path: string, body: Uint8Array): Uint8Array | undefined {
    if (path.startsWith(`${CA_PATH.fleetSettings}/`)) {
      if (seat === 1) this.steps.push("question");
      return this.records.get(Number(path.split("/").at(-1))) ?? encodeCbor(null);
    }
    if (path === CA_PATH.signSettings) {
      const partial = blstBls.sign(GROUP_SECRET, settingsDigest(this.#separator, decodeSettingsRequest(body)));
      return encodePartialAnswer({ seat, partial, evidence: new Uint8Array(64) });
    }
    if (path === CA_PATH.storedPages)
      return encodeCbor(decodePagesQuery(body).pages.flatMap((page) => this.#pages.get(page) ?? []));
    const step = STEPS[path];
    if (step === undefined || seat !== 1) return this.#refuse(step);
    this.#refuse(step);
    this.steps.push(step);
    if (step === "record") this.records.set(decodeSettingsRecord(body).fleetId, body);
    const pages = step === "cells" ? decodeCbor(body, "pages", { maximumLength: 1 << 20, maximumDepth: 2 }) : [];
    for (const encoded of pages as Uint8Array[]) {
      const { page, values } = decodeDevicePage(encoded, PROFILE_CELLS);
      this.#pages.set(page, encoded);
      values.forEach((value, i) => this.cells.set(PAGE_DEVICES * page + i, value.replaceAll("\t", "=")));
    }
    return undefined;
  }

  #refuse(step: string | undefined): undefined {
    if (step !== undefined && step === this.fault) throw refused("stub", "the stub refuses this upload", "Wait.");
    return undefined;
  }
}
