/**
 * The parts of SSH's wire format (RFC 4251, section 5) that custody needs: the public key of a custody key, and which kind of
 * message an SSH client asks to have signed.
 */
import { bytesToNumberBE, concatBytes, toBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

export const SSH_ED25519 = "ssh-ed25519";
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

/** What SSH clients sign to log in (RFC 4252, section 7). @param session of the connection */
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

/** What `ssh-keygen -Y sign` signs (PROTOCOL.sshsig). @param digest SHA-512 of the content */
export function sshSignatureMessage(namespace: string, digest: Uint8Array): Uint8Array {
  return concatBytes(SIGNATURE_MAGIC, sshString(namespace), sshString(""), sshString("sha512"), sshString(digest));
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

  /** @throws SwarmkeepError `ssh-malformed` */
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

/** `login`: a request for authentication (RFC 4252, section 7). `signature`: OpenSSH's signature format (PROTOCOL.sshsig). */
export type SshMessageKind = "login" | "signature";

/** The kind of an SSH message; undefined for all other bytes. No message is of both kinds. */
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
    if (reader.byte() !== USERAUTH_REQUEST) return undefined;
    reader.string();
    if (reader.text() !== "ssh-connection") return undefined;
    const method = reader.text();
    if (reader.byte() !== 1 || reader.text() !== SSH_ED25519) return undefined;
    reader.string();
    // The second method names the server's key as well (OpenSSH's PROTOCOL).
    if (method === "publickey-hostbound-v00@openssh.com") reader.string();
    else if (method !== "publickey") return undefined;
    return reader.isAtEnd ? "login" : undefined;
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}
