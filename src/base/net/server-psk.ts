/** The pre-shared keys with which the connections of a server were opened. */
import { createHash } from "node:crypto";
import type { TLSSocket, TlsOptions } from "node:tls";

import { MINIMUM_PSK_LENGTH } from "./tls-profile.js";

type FindKey = (identity: string) => Uint8Array | null;

const digestOf = (key: Uint8Array): string => createHash("sha256").update(key).digest("hex");

export class PreSharedKeys {
  readonly #find: FindKey | undefined;
  readonly #offered = new WeakMap<TLSSocket, { readonly identity: string; readonly digest: string }>();

  constructor(find: FindKey | undefined) {
    this.#find = find;
  }

  get tlsOptions(): Pick<TlsOptions, "pskCallback"> {
    const find = this.#find;
    if (find === undefined) return {};
    return {
      pskCallback: (socket, identity) => {
        const key = find(identity);
        if (key === null || key.length < MINIMUM_PSK_LENGTH) return null;
        this.#offered.set(socket, { identity, digest: digestOf(key) });
        return key;
      },
    };
  }

  /** Returns the identity of a connection's key, until that key is replaced or withdrawn. */
  identityOf(socket: TLSSocket): string | undefined {
    // Check that the key was really used: a client may offer a PSK identity and then complete a certificate handshake.
    const used = socket.isSessionReused() ? this.#offered.get(socket) : undefined;
    const key = used && this.#find?.(used.identity);
    return key && digestOf(key) === used?.digest ? used.identity : undefined;
  }
}
