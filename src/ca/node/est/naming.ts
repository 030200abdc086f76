/** The own names and serial numbers of devices, as this member knows them (docs/protocol.md, section 14.6). */
import type { EstRequest } from "../../core/est/est-request.js";
import type { HostNameRule } from "../../core/est/host-name-rule.js";
import { type DeviceNaming, ownNamesOf } from "../../core/names/device-names.js";
import { NAMES_HEADER } from "../../core/names/names-header.js";
import { type SerialPage, pageOf, serialIn } from "../../core/names/serial-page.js";
import { decodeRequest } from "../../core/request.js";
import { nameRightsOf } from "../issuing/authority.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import type { RuleBook } from "./rule-book.js";

const SILENCE_SECONDS = 60;

export interface NamingOptions extends Pick<IssuingOptions, "signingStatus" | "replication" | "nowSeconds"> {
  readonly hostNames: RuleBook<HostNameRule>;
  readonly serials: RuleBook<SerialPage>;
}

/** The registrar's signed statements in a forwarded request. */
export type Forwarded = Pick<EstRequest, "hostNames" | "serials">;

export class Naming {
  readonly #options: NamingOptions;
  /** By fleet: when a refused name last caused a reading. */
  readonly #asked = new Map<number, number>();

  constructor(options: NamingOptions) {
    this.#options = options;
  }

  #fleetOf(index: number): number {
    return Number(this.#options.signingStatus.projection.batchOf(BigInt(index))?.fleetId ?? 0n);
  }

  /** Returns the stored statements about a device; a rule or page that gives it nothing is left out. */
  #known(index: number) {
    const { hostNames, serials } = this.#options;
    const [rule, page] = [hostNames.find(this.#fleetOf(index)), serials.find(pageOf(index))];
    return {
      rule: rule?.rule.patterns === undefined ? undefined : rule,
      page: serialIn(page?.rule, index) === undefined ? undefined : page,
    };
  }

  #from(index: number, rule: HostNameRule | undefined, page: SerialPage | undefined): DeviceNaming {
    const rights: DeviceNaming["rights"] = () => {
      const { committee, projection } = this.#options.signingStatus.inOffice();
      return nameRightsOf(projection, committee.generation, index, this.#options.nowSeconds());
    };
    return { patterns: rule?.patterns ?? [], serialNumber: serialIn(page, index), rights };
  }

  /** Returns a device's naming by the stored statements. */
  of(index: number): DeviceNaming {
    const { rule, page } = this.#known(index);
    return this.#from(index, rule?.rule, page?.rule);
  }

  /** Returns the statements from which other members get the same naming. */
  forwarded(index: number): Forwarded {
    const { rule, page } = this.#known(index);
    return { hostNames: rule?.encoded, serials: page?.encoded };
  }

  /**
   * Returns a device's naming by the statements in another member's request.
   * @throws SwarmkeepError `host-names-changed` if this member knows later ones, and those of `RuleBook.take`
   */
  ofForwarded(index: number, sent: Forwarded): DeviceNaming {
    const { hostNames, serials } = this.#options;
    const known = this.#known(index);
    if (sent.hostNames === undefined && known.rule !== undefined) throw hostNames.changed(known.rule.rule);
    if (sent.serials === undefined && known.page !== undefined) throw serials.changed(known.page.rule);
    const rule = sent.hostNames && hostNames.expectNewest(sent.hostNames, this.#fleetOf(index));
    return this.#from(index, rule, sent.serials && serials.expectNewest(sent.serials, pageOf(index)));
  }

  /** Stores the statements of a request that this member signs. */
  async take(sent: Forwarded): Promise<void> {
    if (sent.hostNames !== undefined) await this.#options.hostNames.take(sent.hostNames);
    if (sent.serials !== undefined) await this.#options.serials.take(sent.serials);
  }

  /** Waits for a handover if a stored rule could allow names that the registrar has withdrawn. @throws as `expectReady` */
  async expectCurrent(): Promise<void> {
    const { hostNames, serials, replication } = this.#options;
    if (!hostNames.isEmpty || !serials.isEmpty) await replication.expectReady();
  }

  /**
   * Reads the other members after a name was refused, at most once a minute for each fleet.
   * @returns whether this member now has a newer rule or page for the device
   */
  async learn(index: number): Promise<boolean> {
    const { hostNames, serials, replication, nowSeconds } = this.#options;
    const fleetId = this.#fleetOf(index);
    const known = (): unknown[] => [hostNames.find(fleetId), serials.find(pageOf(index))];
    const before = known();
    await replication.expectReady();
    if (nowSeconds() >= (this.#asked.get(fleetId) ?? 0) + SILENCE_SECONDS) {
      this.#asked.set(fleetId, nowSeconds());
      await replication.refresh();
    }
    return known().some((one, i) => one !== before[i]);
  }

  /** Returns the header that lists, for an agent, the names that the requested certificate may have. */
  headersFor(request: Uint8Array): Record<string, string> {
    if (this.#options.hostNames.isEmpty) return {};
    const { index, expires } = decodeRequest(request).request;
    const { granted } = ownNamesOf(index, this.of(index));
    const names = [...granted].flatMap(([name, until]) => (until >= expires ? [name] : []));
    return names.length === 0 ? {} : { [NAMES_HEADER]: names.join(" ") };
  }
}
