/**
 * Looks up what registrars have signed about single devices: host name rules, serial numbers, common names, host
 * names, addresses, scopes, permissions for late renewal (docs/protocol/est.md, section 6), and their fleets' profiles.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { DEFAULT_SETTINGS } from "../../core/fleet-settings.js";
import { deviceInForeignGroup } from "../../core/foreign-groups.js";
import { type ProfileInputs, expectServerProfile } from "../../core/profiles/device-profile.js";
import { type CertificateProfile, columnsOf, encodeProfile } from "../../core/profiles/profile.js";
import { splitCells } from "../../core/profiles/profile-cells.js";
import type { HostNameRule } from "../../core/names/host-name-rule.js";
import { type DeviceNaming, namesUntil, ownNamesOf, type ForwardedNames } from "../../core/names/device-names.js";
import { NAMES_HEADER } from "../../core/names/names-header.js";
import {
  type DevicePage,
  PAGE_DEVICES,
  pageOf,
  valueIn,
  BATCH_SCOPES,
  COMMON_NAMES,
  DNS_NAMES,
  IP_ADDRESSES,
  LATE_RENEWALS,
  PROFILE_CELLS,
  type PageKind,
  SERIALS,
} from "../../core/names/device-page.js";
import { type RequestedFields, decodeRequest } from "../../core/request.js";
import { nameGrantsOf, nameRefused } from "../../core/names/name-grants.js";
import { isAddress } from "../../core/names/server-names.js";
import { isRefusal } from "../issuing/collecting.js";
import { nameRightsOf } from "../issuing/authority.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import type { RuleStore } from "./rule-store.js";
import type { SettingsStore } from "./settings-store.js";

const SILENCE_SECONDS = 60;
/** The refusals of an agent's request that a missed record can cause. */
const OF_MISSED_RECORDS = ["common-name-differs", "profile-differs", "name-not-allowed", "grace-over"];

/** Spares each ACME challenge a comparison with every value of a registrar that may have a million devices. */
const valueSets = new WeakMap<DevicePage, ReadonlySet<string>>();

function hasAny(page: DevicePage, wanted: readonly string[]): boolean {
  const values = valueSets.get(page) ?? new Set(page.values);
  valueSets.set(page, values);
  return wanted.some((name) => values.has(name));
}

export interface NamingOptions extends Pick<IssuingOptions, "signingStatus" | "replication" | "nowSeconds"> {
  readonly hostNames: RuleStore<HostNameRule>;
  readonly serials: RuleStore<DevicePage>;
  readonly commonNames: RuleStore<DevicePage>;
  readonly lateRenewals: RuleStore<DevicePage>;
  readonly dnsNames: RuleStore<DevicePage>;
  readonly addresses: RuleStore<DevicePage>;
  readonly profileCells: RuleStore<DevicePage>;
  readonly batchScopes: RuleStore<DevicePage>;
  readonly settings: Pick<SettingsStore, "of" | "find">;
}

export class Naming {
  readonly #options: NamingOptions;
  /** When a rejected name last triggered a fetch from the other members, by fleet. */
  readonly #asked = new Map<number, number>();

  constructor(options: NamingOptions) {
    this.#options = options;
  }

  /** The store for each kind of page. */
  get pages(): ReadonlyMap<PageKind, RuleStore<DevicePage>> {
    const { serials, commonNames, lateRenewals, dnsNames, addresses, profileCells, batchScopes } = this.#options;
    return new Map([
      [SERIALS, serials],
      [COMMON_NAMES, commonNames],
      [LATE_RENEWALS, lateRenewals],
      [DNS_NAMES, dnsNames],
      [IP_ADDRESSES, addresses],
      [PROFILE_CELLS, profileCells],
      [BATCH_SCOPES, batchScopes],
    ]);
  }

  /** Returns the time until which a device may renew after its grace; 0 without such a permission. */
  readonly lateRenewalUntil = (index: number): number =>
    Number(valueIn(this.#options.lateRenewals.find(pageOf(index))?.rule, index) ?? 0);

  /** Returns the scope that the registrar has signed for a device's batch. */
  readonly givenScopeOf = (index: number): string | undefined => {
    const { batchScopes, signingStatus } = this.#options;
    const base = Number(signingStatus.projection.batchOf(BigInt(index))?.base ?? index);
    return valueIn(batchScopes.find(pageOf(base))?.rule, base);
  };

  #commonName(index: number): string | undefined {
    return valueIn(this.#options.commonNames.find(pageOf(index))?.rule, index);
  }

  /** Returns a device's DNS name and address from the inventory; undefined if it has neither. */
  #listed(index: number): string[] | undefined {
    const { dnsNames, addresses } = this.#options;
    const listed = [dnsNames, addresses].flatMap((book) => valueIn(book.find(pageOf(index))?.rule, index) ?? []);
    return listed.length === 0 ? undefined : listed;
  }

  #fleetOf(index: number): number {
    return Number(this.#options.signingStatus.projection.batchOf(BigInt(index))?.fleetId ?? 0n);
  }

  /** Returns the inputs of a device's profile; undefined for `peer`. @throws the errors of `SettingsStore.of` */
  #profile(index: number): ProfileInputs | undefined {
    const { settings, profileCells, signingStatus, nowSeconds } = this.#options;
    const fleetId = this.#fleetOf(index);
    const { profile } = settings.of(fleetId);
    if (profile === DEFAULT_SETTINGS.profile) return undefined;
    const { fleets, grants } = signingStatus.projection;
    return {
      profile,
      cells: splitCells(valueIn(profileCells.find(pageOf(index))?.rule, index)),
      rights: () => ({
        registrar: fleets.get(BigInt(fleetId))?.registrar ?? "",
        grants: nameGrantsOf(grants.values(), nowSeconds()),
      }),
    };
  }

  #profileDigest(index: number): Uint8Array | undefined {
    const inputs = this.#profile(index);
    if (inputs === undefined) return undefined;
    const cells = columnsOf(inputs.profile).map((column) => inputs.cells.get(column) ?? null);
    return nativeSha256(encodeCbor([encodeProfile(inputs.profile), cells]));
  }

  /** Returns the profile of a device's fleet, for a server's certificate. @throws the errors of `expectServerProfile` */
  serverProfileOf(index: number): CertificateProfile {
    const fleetId = this.#fleetOf(index);
    const { profile } = this.#options.settings.of(fleetId);
    expectServerProfile(profile, fleetId);
    return profile;
  }

  /** Returns the stored host name rule and serial number page, each only if it applies to the device. */
  #known(index: number) {
    const { hostNames, serials } = this.#options;
    const [rule, page] = [hostNames.find(this.#fleetOf(index)), serials.find(pageOf(index))];
    return {
      rule: rule?.rule.patterns === undefined ? undefined : rule,
      page: valueIn(page?.rule, index) === undefined ? undefined : page,
    };
  }

  #from(index: number, rule: HostNameRule | undefined, page: DevicePage | undefined): DeviceNaming {
    const rights: DeviceNaming["rights"] = () => {
      const { committee, projection } = this.#options.signingStatus.inOffice();
      return nameRightsOf(projection, committee.generation, index, this.#options.nowSeconds());
    };
    const profile = (): ProfileInputs | undefined => this.#profile(index);
    return {
      patterns: rule?.patterns ?? [],
      serialNumber: valueIn(page, index),
      commonName: this.#commonName(index),
      listed: this.#listed(index),
      // Read only for an X.509 form, so that an unknown setting does not stop compact certificates.
      get profile() {
        return profile();
      },
      rights,
    };
  }

  /** Returns the data that determines a device's names, from the locally stored statements. */
  of(index: number): DeviceNaming {
    const { rule, page } = this.#known(index);
    return this.#from(index, rule?.rule, page?.rule);
  }

  /** Returns the statements to forward with a request, so that the other members derive the same names. */
  forwarded(index: number): ForwardedNames {
    const { rule, page } = this.#known(index);
    return {
      hostNames: rule?.encoded,
      serials: page?.encoded,
      commonName: this.#commonName(index),
      listed: this.#listed(index),
      profileDigest: this.#profileDigest(index),
    };
  }

  /**
   * Returns a device's naming by the statements in another member's request.
   * @throws SwarmkeepError `host-names-changed` if this member knows later ones, and the errors of `RuleStore.take`
   */
  ofForwarded(index: number, sent: ForwardedNames): DeviceNaming {
    const { hostNames, serials } = this.#options;
    const known = this.#known(index);
    const other = this.#differenceOf(index, sent);
    if (other !== undefined) {
      // Either member may have missed a page, so fetch updates in the background.
      this.learn(index).catch(() => undefined);
      throw this.#options[other].changed({ fleetId: this.#fleetOf(index) });
    }
    if (sent.hostNames === undefined && known.rule !== undefined) throw hostNames.changed(known.rule.rule);
    if (sent.serials === undefined && known.page !== undefined) throw serials.changed(known.page.rule);
    const rule = sent.hostNames && hostNames.expectNewest(sent.hostNames, this.#fleetOf(index));
    return this.#from(index, rule, sent.serials && serials.expectNewest(sent.serials, pageOf(index)));
  }

  #differenceOf(index: number, sent: ForwardedNames): "dnsNames" | "commonNames" | "profileCells" | undefined {
    if (sent.listed?.join() !== this.#listed(index)?.join()) return "dnsNames";
    if (sent.commonName !== this.#commonName(index)) return "commonNames";
    const none = new Uint8Array();
    return equalBytes(sent.profileDigest ?? none, this.#profileDigest(index) ?? none) ? undefined : "profileCells";
  }

  /**
   * Checks that the server behind a device orders no name or address that its registrar has listed for another device,
   * unless that device is revoked. Pages of other registrars do not count, since anybody can list any name.
   * @throws Refusal `name-not-allowed`
   */
  readonly expectUnlisted = (index: number, names: readonly string[]): void => {
    const { dnsNames, addresses, signingStatus } = this.#options;
    const { fleets, bitmap } = signingStatus.projection;
    const registrarOf = (fleetId: number): string | undefined => fleets.get(BigInt(fleetId))?.registrar;
    const [registrar, own] = [registrarOf(this.#fleetOf(index)), this.#listed(index) ?? []];
    for (const [kind, book] of [
      [DNS_NAMES, dnsNames],
      [IP_ADDRESSES, addresses],
    ] as const) {
      const wanted = names.filter((name) => kind.isValue(name) && !own.includes(name));
      for (const { rule } of wanted.length === 0 ? [] : book.store.all().map(({ record }) => record)) {
        if (registrarOf(rule.fleetId) !== registrar || !hasAny(rule, wanted)) continue;
        const first = rule.page * PAGE_DEVICES;
        const at = rule.values.findIndex((value, i) => wanted.includes(value) && !bitmap.isRevoked(first + i));
        if (at === -1 || book.find(rule.page) === undefined) continue;
        throw nameRefused(
          rule.values[at] as string,
          `the registrar's inventory gives it to device ${first + at}`,
          "Use an ACME credential of that device, or change the inventory with `swarmkeep fleet inventory`.",
        );
      }
    }
  };

  /** Stores the statements of a request that this member signs. */
  async take(sent: ForwardedNames): Promise<void> {
    if (sent.hostNames !== undefined) await this.#options.hostNames.take(sent.hostNames);
    if (sent.serials !== undefined) await this.#options.serials.take(sent.serials);
  }

  /**
   * Waits until this member has copied the previous committee's records, if they could affect a request. Until then, it
   * cannot tell a fleet without settings from one whose profile it lacks, and an outdated rule or page could allow
   * what the registrar has withdrawn.
   * @throws HttpError `counters-pending` if that takes too long
   */
  async expectCurrent({ x509Names }: Pick<RequestedFields, "x509Names">): Promise<void> {
    const { lateRenewals, replication } = this.#options;
    if (replication.isPending && (x509Names !== undefined || !lateRenewals.isEmpty)) await replication.expectReady();
  }

  /**
   * Fetches updates from the other members if a missed rule or page could explain a refusal.
   * @returns whether a newer rule or page arrived
   */
  async learnAfter(error: unknown, body: Uint8Array): Promise<boolean> {
    const isOfScope = deviceInForeignGroup(error) !== undefined;
    if (!isOfScope && !OF_MISSED_RECORDS.some((code) => isRefusal(error, code))) return false;
    const { index, commonName, profileHash } = decodeRequest(body).request;
    // These refusals are routine: they are how agents learn their first common name and profile.
    const isKnownName = commonName === undefined || commonName === this.#commonName(index);
    if (isRefusal(error, "common-name-differs") && isKnownName) return false;
    if (isRefusal(error, "profile-differs") && profileHash === undefined) return false;
    return this.learn(index);
  }

  /**
   * Fetches rules and pages from the other members after a name was refused, at most once a minute for each fleet.
   * @returns whether this member now has a newer rule or page for the device
   */
  async learn(index: number): Promise<boolean> {
    const { hostNames, settings, replication, nowSeconds } = this.#options;
    const fleetId = this.#fleetOf(index);
    const known = (): unknown[] => [
      hostNames.find(fleetId),
      settings.find(fleetId),
      this.givenScopeOf(index),
      ...[...this.pages.values()].map((book) => book.find(pageOf(index))),
    ];
    const before = known();
    await replication.expectReady();
    if (nowSeconds() >= (this.#asked.get(fleetId) ?? 0) + SILENCE_SECONDS) {
      this.#asked.set(fleetId, nowSeconds());
      await replication.refresh();
    }
    return known().some((one, i) => one !== before[i]);
  }

  /**
   * Returns the header that lists, for an agent, the names that the requested certificate may have.
   * @param takesAddress whether the agent knows addresses. Another agent would take one for a DNS name
   */
  headersFor(request: Uint8Array, takesAddress: boolean): Record<string, string> {
    if (!this.#hasOwnNames) return {};
    const names = this.offeredNames(decodeRequest(request).request).filter((name) => takesAddress || !isAddress(name));
    return names.length === 0 ? {} : { [NAMES_HEADER]: names.join(" ") };
  }

  /** Returns a device's own names and address, as far as they are granted until its certificate expires. */
  offeredNames({ index, expires }: { readonly index: number; readonly expires: number }): string[] {
    return this.#hasOwnNames ? namesUntil(ownNamesOf(index, this.of(index)), expires) : [];
  }

  get #hasOwnNames(): boolean {
    const { hostNames, dnsNames, addresses } = this.#options;
    return !hostNames.isEmpty || !dnsNames.isEmpty || !addresses.isEmpty;
  }
}
