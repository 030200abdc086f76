/**
 * A certified device in a test mesh. It is immutable and uses the chain's time, so reverting the chain to a snapshot
 * restores all state.
 */
import { inspect } from "node:util";

import { p256 } from "@noble/curves/nist.js";
import { randomBytes } from "@noble/hashes/utils.js";
import { isAddress, isAddressable, isBytesLike } from "ethers";

import { fromHex0x } from "../base/encoding/hex.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { type RevocationReasonName, revocationReason } from "../base/statements/revocation-reason.js";
import { isScope } from "../base/statements/scope.js";
import {
  type CertificateArgument,
  type MessageArgument,
  certificateArgument,
  contractAudience,
  messageArgument,
} from "../ca/client/contract-arguments.js";
import { MESSAGE_ID_LENGTH, signMessage } from "../ca/core/signed-message.js";
import { type FoundedMesh, GENERATION } from "./founding.js";
import { type Holder, blsCertificate, p256HolderOf } from "./keys.js";
import {
  type DeviceBatch,
  type DeviceProfile,
  changeHold,
  expectRegistered,
  registerDevice,
  revokeDevice,
} from "./registrar.js";

/** The scope, class and lifetime of a test device's certificates. */
export interface TestDeviceOptions {
  /** Default `grp:test`. */
  readonly scope?: string;
  /** 0 to 255: 0 for a sensor, which is the default, 1 for an actuator, 2 for a gateway. */
  readonly deviceClass?: number;
  /** From 60 to 31,622,400 (366 days), which is the default. */
  readonly lifetimeSeconds?: number;
}

/** Overrides for the message claims that a real device chooses itself. */
export interface TestMessageOptions {
  /** Seconds since 1970. Default: the time of the newest block. */
  readonly signedAt?: number | bigint;
  /** The message id: 16 bytes, or their hex with the prefix `0x`. Random by default. */
  readonly id?: Uint8Array | string;
}

/** A device with a P-256 key and a certificate. Its methods fail with `rolled-back` if a snapshot has removed it. */
export interface TestDevice {
  /** The device's number, which `DeviceMessages.verify` returns. */
  readonly index: bigint;
  readonly scope: string;
  /** The argument of `DeviceMessages.verifyCertificate`. */
  readonly certificate: CertificateArgument;
  /**
   * Signs the argument of `DeviceMessages.verify`, also after a revocation or the certificate's expiry.
   * @param contract the receiver: its address, or a contract of ethers or viem
   * @param content up to 1 MiB of bytes, or `0x` and their digits
   */
  sign(
    contract: string | { getAddress(): Promise<string> } | { readonly address: string },
    content: Uint8Array | string,
    options?: TestMessageOptions,
  ): Promise<MessageArgument>;
  /** Revokes the device permanently, with the committee's signature. */
  revoke(reason?: RevocationReasonName): Promise<void>;
  /** Suspends the device until `release`, as its registrar. */
  hold(): Promise<void>;
  release(): Promise<void>;
  /** Returns the same device with a certificate that begins at the newest block. This object keeps its certificate. */
  renewed(): Promise<TestDevice>;
}

/** The range of certificate lifetimes that the FleetRegistry accepts, in seconds. */
const LIFETIME = { least: 60, most: 366 * 86_400 } as const;
const DEFAULT_PROFILE: DeviceProfile = { scope: "grp:test", deviceClass: 0, lifetimeSeconds: LIFETIME.most };
const SERIAL_LENGTH = 16;

/** @throws SwarmkeepError `bad-test-value` */
export function profileOf(options: TestDeviceOptions, usual = DEFAULT_PROFILE): DeviceProfile {
  if (typeof options !== "object" || options === null) throw badValue("options", "an object", options);
  const {
    scope = usual.scope,
    deviceClass = usual.deviceClass,
    lifetimeSeconds = usual.lifetimeSeconds,
    ...rest
  } = options;
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined) throw badValue("an option", `one of ${Object.keys(usual).join(", ")}`, unknown);
  if (typeof scope !== "string" || !isScope(scope)) throw badValue("scope", "like grp:plant/meters or geo:u33d", scope);
  expectWithin("deviceClass", deviceClass, 0, 255);
  expectWithin("lifetimeSeconds", lifetimeSeconds, LIFETIME.least, LIFETIME.most);
  return { scope, deviceClass, lifetimeSeconds };
}

export async function enrolDevice(mesh: FoundedMesh, profile: DeviceProfile): Promise<TestDevice> {
  const holder = p256HolderOf(p256.utils.randomSecretKey());
  return certify(mesh, holder, await registerDevice(mesh, holder.key, profile), profile);
}

async function certify(
  mesh: FoundedMesh,
  holder: Holder,
  batch: DeviceBatch,
  profile: DeviceProfile,
): Promise<TestDevice> {
  await expectRegistered(mesh, batch);
  const { scope, deviceClass, lifetimeSeconds } = profile;
  const externalAad = fromHex0x(await mesh.contracts.anchor.domainSeparator());
  const notBefore = await mesh.chain.now();
  const subject = { key: holder.key, index: Number(batch.base), scope, deviceClass, generation: GENERATION };
  const fields = { ...subject, notBefore, expires: notBefore + lifetimeSeconds, serial: randomBytes(SERIAL_LENGTH) };
  const certificate = blsCertificate(fields, externalAad, mesh.sign);
  return {
    index: batch.base,
    scope,
    certificate: certificateArgument(certificate),
    async sign(contract, content, { signedAt, id = randomBytes(MESSAGE_ID_LENGTH) } = {}) {
      await expectRegistered(mesh, batch);
      const message = {
        audience: contractAudience(mesh.chain.chainId, await addressOf(contract)),
        content: bytesOf("content", content),
        signedAt: Number(signedAt ?? (await mesh.chain.now())),
        id: bytesOf("id", id),
      };
      return messageArgument(await signMessage({ ...message, certificate, externalAad, sign: holder.sign }));
    },
    revoke: async (reason = "unspecified") => revokeDevice(mesh, batch, revocationReason(reason)),
    hold: () => changeHold(mesh, batch, "hold"),
    release: () => changeHold(mesh, batch, "release"),
    renewed: () => certify(mesh, holder, batch, profile),
  };
}

async function addressOf(contract: Parameters<TestDevice["sign"]>[0]): Promise<string> {
  if (isAddressable(contract)) return contract.getAddress();
  const address = typeof contract === "string" ? contract : contract?.address;
  if (isAddress(address)) return address;
  throw badValue("contract", "an address, or a contract of ethers or viem", contract);
}

function bytesOf(name: string, value: unknown): Uint8Array {
  if (isBytesLike(value)) return typeof value === "string" ? fromHex0x(value) : value;
  throw badValue(name, "a Uint8Array, or 0x and pairs of hexadecimal digits", value);
}

function expectWithin(name: string, value: number, least: number, most: number): void {
  if (Number.isInteger(value) && value >= least && value <= most) return;
  throw badValue(name, `a whole number from ${least} to ${most}`, value);
}

function badValue(name: string, wanted: string, found: unknown): SwarmkeepError {
  return new SwarmkeepError(`${name} must be ${wanted}, not ${inspect(found, { depth: 0 }).slice(0, 80)}`, {
    kind: "usage",
    code: "bad-test-value",
    advice: "Correct the value; docs/begin/testing.md describes each one.",
    details: { name },
  });
}
