/** The own names and serial numbers of devices, as this member knows them (docs/protocol.md, section 14.6). */
import type { Peers } from "../../../committee/node/published.js";
import type { EstRequest } from "../../core/est/est-request.js";
import type { HostNameRule } from "../../core/est/host-name-rule.js";
import { type DeviceNaming, ownNamesOf } from "../../core/names/device-names.js";
import { NAMES_HEADER } from "../../core/names/names-header.js";
import { type SerialPage, pageOf, serialIn } from "../../core/names/serial-page.js";
import { decodeRequest } from "../../core/request.js";
import { nameRightsOf } from "../issuing/authority.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import type { RuleBook, RuleChecks } from "./rule-book.js";

export interface NamingOptions extends Pick<IssuingOptions, "signingStatus" | "nowSeconds"> {
  readonly hostNames: RuleBook<HostNameRule>;
  readonly serials: RuleBook<SerialPage>;
  readonly peers: () => Peers;
}

/** The registrar's signed statements in a forwarded request. */
export type Forwarded = Pick<EstRequest, "hostNames" | "serials">;

export class Naming {
  readonly #options: NamingOptions;

  constructor(options: NamingOptions) {
    this.#options = options;
  }

  get #checks(): RuleChecks {
    return { projection: this.#options.signingStatus.projection, now: this.#options.nowSeconds() };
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
    const rule = sent.hostNames && hostNames.expectNewest(sent.hostNames, this.#fleetOf(index), this.#checks);
    return this.#from(index, rule, sent.serials && serials.expectNewest(sent.serials, pageOf(index), this.#checks));
  }

  /** Stores the statements of a request that this member signs. */
  async take(sent: Forwarded): Promise<void> {
    if (sent.hostNames !== undefined) await this.#options.hostNames.take(sent.hostNames, this.#checks);
    if (sent.serials !== undefined) await this.#options.serials.take(sent.serials, this.#checks);
  }

  /** Asks the other members for a device's statements, as `RuleBook.learn`. @returns whether one is newer */
  async learn(index: number, signal: AbortSignal, isCertain = false): Promise<boolean> {
    const { hostNames, serials, peers } = this.#options;
    const learned = await Promise.all([
      hostNames.learn(this.#fleetOf(index), peers(), this.#checks, signal, isCertain),
      serials.learn(pageOf(index), peers(), this.#checks, signal, isCertain),
    ]);
    return learned.includes(true);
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
