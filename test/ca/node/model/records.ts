/** The records that a registrar signs about a device or its fleet, and how one reads their effect at a member. */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { type Wallet, getBytes } from "ethers";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { CLOCK_SKEW_SECONDS } from "../../../../src/base/statements/cose.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import {
  MAXIMUM_CODE_LIFETIME,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfCodeList,
  hashOfKey,
} from "../../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../../src/ca/core/first-boot.js";
import { encodeFleetIssuer, fleetIssuerDigest } from "../../../../src/issuer/core/fleet-issuer.js";
import { FLEET_ISSUER_PATH, CA_PATH } from "../../../../src/ca/core/paths.js";
import {
  COMMON_NAMES,
  LATE_RENEWALS,
  type PageKind,
  SERIALS,
  encodeDevicePage,
  encodePageValues,
  pageOf,
} from "../../../../src/ca/core/names/device-page.js";
import { SCOPE, context, factoryMessage, hostNamesMessage } from "../../../est/node/est-world.js";
import type { RecordValidator } from "../replication/record-mesh.js";
import { DAY } from "./ledger.js";
import type { Device, Message, Run } from "./state.js";

/** The device must be the first of its page. */
export type Subject = Pick<Device, "index" | "firstKey"> & { readonly fleet: { readonly fleetId: number } };

export interface Signing {
  readonly by: Pick<Wallet, "signingKey">;
  /** The time on the registrar's machine. */
  readonly issued: number;
}

interface RecordKind {
  readonly isOfFleet?: true;
  newValue(run: Run, device: Device): string;
  /** An empty value withdraws the previous one. */
  message(device: Subject, value: string, signing: Signing): Message;
  valueAt(member: RecordValidator, device: Subject): string | undefined;
}

const sign = (by: Signing["by"], digest: Uint8Array): Uint8Array => getBytes(by.signingKey.sign(digest).serialized);

function pageMessage(kind: PageKind): RecordKind["message"] {
  return ({ index, fleet: { fleetId } }, value, { by, issued }) => {
    const page = { fleetId, issued, page: pageOf(index), values: [value] };
    const statement = { fleetId, issued, ruleHash: keccak_256(encodePageValues(page, kind)) };
    const signature = sign(by, statementDigest(context.separators.fleets, "HostNameRule", statement));
    return { path: kind.path, body: encodeCbor([encodeDevicePage({ ...page, signature })]) };
  };
}

const KINDS = {
  "common name": {
    newValue: (run, { fleet }) => `${fleet.tenant.name}-${run.unique()}`,
    message: pageMessage(COMMON_NAMES),
    valueAt: ({ est }, { index }) => est.naming.of(index).commonName,
  },
  "serial number": {
    newValue: (run) => `S${run.unique()}`,
    message: pageMessage(SERIALS),
    valueAt: ({ est }, { index }) => est.naming.of(index).serialNumber,
  },
  "late renewal": {
    newValue: (run) => String(run.now + 30 * DAY),
    message: pageMessage(LATE_RENEWALS),
    valueAt: ({ est }, { index }) => String(est.naming.lateRenewalUntil(index) || ""),
  },
  "factory key": {
    newValue: () => "listed",
    message: ({ index, firstKey, fleet: { fleetId } }, value, { by, issued }) => {
      const keyHashes = [value === "" ? null : hashOfKey(firstKey.key)];
      const page = factoryMessage([], { fleetId, issued, page: pageOf(index), keyHashes }, by);
      return { path: CA_PATH.factoryKeys, body: encodeCbor([page]) };
    },
    valueAt: ({ est }, { index }) => (est.factory.pageWith(index)?.keyHashes[0] ? "listed" : ""),
  },
  "host name": {
    isOfFleet: true,
    newValue: (run) => `host${run.unique()}`,
    message: ({ fleet: { fleetId } }, value, signing) => ({
      path: CA_PATH.hostNames,
      body: hostNamesMessage({ allowed: value === "" ? [] : [value], dropsOthers: false }, { fleetId, ...signing }),
    }),
    valueAt: ({ est }, { fleet }) => est.hostNames.find(fleet.fleetId)?.rule.allowed[0],
  },
  issuer: {
    isOfFleet: true,
    newValue: () => "p256",
    message: ({ fleet: { fleetId } }, value, { by, issued }) => {
      const choice = { fleetId, issued, issuer: value === "" ? "ed25519" : "p256", uriName: false } as const;
      const signature = sign(by, fleetIssuerDigest(context.separators.fleets, choice));
      return { path: FLEET_ISSUER_PATH.choices, body: encodeFleetIssuer({ ...choice, signature }) };
    },
    valueAt: ({ issuers }, { index }) => (issuers.ofDevice(index)?.issuer === "p256" ? "p256" : ""),
  },
} satisfies Record<string, RecordKind>;

export type RecordName = keyof typeof KINDS;
export const RECORDS: Readonly<Record<RecordName, RecordKind>> = KINDS;
export const RECORD_NAMES = Object.keys(KINDS) as RecordName[];
export const CODE_SECONDS = 7 * DAY;

/** Returns the upload of `fleet code`. @param since the time of the fleet's last transfer */
export function codeMessage(
  { index, firstKey, enrolsBy, fleet: { fleetId } }: Subject & Pick<Device, "enrolsBy">,
  characters: string,
  { by, issued }: Signing,
  since?: number,
): Message {
  const [keyHash, expiry] =
    enrolsBy === "first-boot code"
      ? [firstBootKeyHash(issued + CODE_SECONDS), issued + MAXIMUM_CODE_LIFETIME - CLOCK_SKEW_SECONDS]
      : [hashOfKey(firstKey.key), issued + CODE_SECONDS];
  const codes = [{ index, codeHash: hashOfCode(characters), keyHash, deviceClass: 0, scope: SCOPE }];
  const statement = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
  const signature = sign(by, statementDigest(context.separators.fleets, "EnrolmentCodes", statement));
  return { path: CA_PATH.enrolmentCodes, body: encodeEnrolmentCodes({ fleetId, expiry, codes, signature }) };
}
