/**
 * The parts of SSH's wire format (RFC 4251, section 5) that custody needs: the public key of a custody key, and which
 * kind of message an SSH client asks to have signed.
 */
import { base64 } from "@scure/base";

import { bytesToNumberBE, concatBytes, toBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

export const SSH_ED25519 = "ssh-ed25519";
export const SSH_P256 = "ecdsa-sha2-nistp256";
const CERTIFICATE = "-cert-v01@openssh.com";
/** Fields of the public key in each type of certificate (OpenSSH's PROTOCOL.certkeys and PROTOCOL.u2f). */
const KEY_FIELDS: ReadonlyMap<string, number> = new Map([
  [SSH_ED25519, 1],
  [SSH_P256, 2],
  ["ecdsa-sha2-nistp384", 2],
  ["ecdsa-sha2-nistp521", 2],
  ["ssh-rsa", 2],
  ["sk-ssh-ed25519", 2],
  ["sk-ecdsa-sha2-nistp256", 3],
]);
const LOGIN_ALGORITHMS = [SSH_ED25519, SSH_P256].flatMap((name) => [name, name + CERTIFICATE]);
const USERAUTH_REQUEST = 50;
const SIGNATURE_MAGIC = new TextEncoder().encode("SSHSIG");

/** A `string` of SSH: its length in four bytes, and the bytes. */
export function sshString(content: Uint8Array | string): Uint8Array {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return concatBytes(toBytes(bytes.length, 4), bytes);
}

/** The key blob of an Ed25519 public key (RFC 8709, section 4). */
export function sshPublicKey(publicKey: Uint8Array): Uint8Array {
  return concatBytes(sshString(SSH_ED25519), sshString(publicKey));
}

/** The key blob of a P-256 key (RFC 5656, section 3.1). @param point uncompressed */
export function sshP256Key(point: Uint8Array): Uint8Array {
  return concatBytes(sshString(SSH_P256), sshString("nistp256"), sshString(point));
}

/** Formats a public key in SSH wire format as a line for `authorized_keys` or a `.pub` file. */
export function sshKeyLine(blob: Uint8Array, comment: string): string {
  return `${new SshReader(blob).text()} ${base64.encode(blob)} ${comment}`;
}

/** A signature in SSH's form (RFC 8709, section 6; RFC 5656, section 3.1.2). @param signature 64 bytes */
export function sshSignature(keyBlob: Uint8Array, signature: Uint8Array): Uint8Array {
  const algorithm = new SshReader(keyBlob).text();
  const halves = [signature.subarray(0, 32), signature.subarray(32)];
  const content = algorithm === SSH_P256 ? concatBytes(...halves.map(positiveInteger)) : signature;
  return concatBytes(sshString(algorithm), sshString(content));
}

/** An `mpint`: without leading zeros, except for one that keeps it positive. */
function positiveInteger(digits: Uint8Array): Uint8Array {
  const padded = concatBytes(new Uint8Array(1), digits);
  const start = padded.findIndex((byte, i) => byte !== 0 || (padded[i + 1] ?? 0) >= 0x80);
  return sshString(start < 0 ? new Uint8Array() : padded.subarray(start));
}

/**
 * Builds the message that SSH clients sign to log in (RFC 4252, section 7). @param session the SSH session identifier
 */
export function sshLoginMessage(session: Uint8Array, user: string, publicKey: Uint8Array): Uint8Array {
  return concatBytes(
    sshString(session),
    Uint8Array.of(USERAUTH_REQUEST),
    sshString(user),
    sshString("ssh-connection"),
    sshString("publickey"),
    Uint8Array.of(1),
    sshString(SSH_ED25519),
    sshString(sshPublicKey(publicKey)),
  );
}

/** Builds the message that `ssh-keygen -Y sign` signs (PROTOCOL.sshsig). @param digest SHA-512 of the content */
export function sshSignatureMessage(namespace: string, digest: Uint8Array): Uint8Array {
  return concatBytes(SIGNATURE_MAGIC, sshString(namespace), sshString(""), sshString("sha512"), sshString(digest));
}

/**
 * The signed content of a user's certificate for the CA's own key. It expired in 1970, so its signature is of no use.
 */
export function expiredSshCertificate(nonce: Uint8Array, name: string, publicKey: Uint8Array): Uint8Array {
  return concatBytes(
    ...[SSH_ED25519 + CERTIFICATE, nonce, publicKey].map(sshString),
    toBytes(0, 8),
    toBytes(1, 4),
    sshString(name),
    sshString(sshString(name)),
    toBytes(0, 8),
    toBytes(1, 8),
    ...["", "", "", sshPublicKey(publicKey)].map(sshString),
  );
}

/** Reads fields one after the other. Every read checks the length first. */
export class SshReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /**
   * Reads the next `length` bytes.
   * @throws SwarmkeepError `ssh-malformed`
   */
  take(length: number): Uint8Array {
    const end = this.#at + length;
    if (end > this.#bytes.length) {
      throw new SwarmkeepError(
        `an SSH message of ${this.#bytes.length} bytes ends in the middle of a field of ${length} bytes`,
        {
          kind: "usage",
          code: "ssh-malformed",
          advice: "Use a client that follows RFC 4251 and the SSH agent protocol, such as OpenSSH.",
        },
      );
    }
    const taken = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return taken;
  }

  byte(): number {
    return this.take(1)[0] as number;
  }

  uint32(): number {
    return Number(bytesToNumberBE(this.take(4)));
  }

  string(): Uint8Array {
    return this.take(this.uint32());
  }

  text(): string {
    return new TextDecoder().decode(this.string());
  }
}

export interface SshCertificate {
  /** The blob of the certified key. */
  readonly key: Uint8Array;
  /** Seconds since 1970. */
  readonly validBefore: number;
}

/**
 * Reads a certificate up to its signature; undefined for a key of an unknown type, or one that is not a certificate.
 * @throws SwarmkeepError `ssh-malformed`
 */
export function readSshCertificate(reader: SshReader): SshCertificate | undefined {
  const type = reader.text();
  const keyType = type.slice(0, -CERTIFICATE.length);
  const count = type.endsWith(CERTIFICATE) ? KEY_FIELDS.get(keyType) : undefined;
  if (count === undefined) return undefined;
  const strings = (length: number): Uint8Array[] => Array.from({ length }, () => reader.string());
  const [, ...key] = strings(1 + count);
  // Skip the serial and type, the key id and principals, and the start of validity.
  reader.take(12);
  strings(2);
  reader.take(8);
  const validBefore = Number(bytesToNumberBE(reader.take(8)));
  // Skip the critical options, the extensions, a reserved field and the CA's key.
  strings(4);
  return { key: concatBytes(...[keyType, ...key].map(sshString)), validBefore };
}

/**
 * `login`: a request for authentication (RFC 4252, section 7). `signature`: OpenSSH's signature format
 * (PROTOCOL.sshsig). `certificate`: the content of a user's or a host's certificate.
 */
export type SshMessageKind = "login" | "signature" | "certificate";

/**
 * The kind of an SSH message; undefined for all other bytes. No message is of two kinds: the first string is followed
 * by the byte 50 in a login, and by the highest byte of a length in a certificate.
 */
export function sshMessageKind(message: Uint8Array): SshMessageKind | undefined {
  try {
    const reader = new SshReader(message);
    if (SIGNATURE_MAGIC.every((byte, i) => message[i] === byte)) {
      reader.take(SIGNATURE_MAGIC.length);
      const namespace = reader.string();
      reader.string();
      const hash = reader.text();
      const digest = reader.string();
      const isHash = (hash === "sha256" && digest.length === 32) || (hash === "sha512" && digest.length === 64);
      return namespace.length > 0 && isHash && reader.isAtEnd ? "signature" : undefined;
    }
    reader.string();
    if (reader.byte() !== USERAUTH_REQUEST) {
      const whole = new SshReader(message);
      return readSshCertificate(whole) !== undefined && whole.isAtEnd ? "certificate" : undefined;
    }
    reader.string();
    if (reader.text() !== "ssh-connection") return undefined;
    const method = reader.text();
    if (reader.byte() !== 1 || !LOGIN_ALGORITHMS.includes(reader.text())) return undefined;
    reader.string();
    // OpenSSH's host-bound method has one more field, the server's host key (OpenSSH's PROTOCOL).
    if (method === "publickey-hostbound-v00@openssh.com") reader.string();
    else if (method !== "publickey") return undefined;
    return reader.isAtEnd ? "login" : undefined;
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}
