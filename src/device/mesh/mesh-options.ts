/** The dependencies of a device's view of the mesh (mesh.ts). */
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import type { ClientAnswer, ClientCredentials } from "../../base/net/client.js";
import type { Clock } from "../../base/runtime/clock.js";
import type { MeshTrust } from "../../ca/core/bundle.js";
import type { Nearby } from "../nearby/nearby.js";
import type { DeviceStore } from "../store.js";
import type { Transport } from "./transport.js";
import type { Mirror } from "./mirrors.js";

export interface MeshOptions {
  readonly store: DeviceStore;
  /** Secures the connections on which the device presents no certificate. */
  readonly preSharedKey?: Uint8Array | undefined;
  /**
   * The device's valid certificate for TLS, if any; returns the same object as long as the certificate does not change.
   */
  readonly credentials?: () => Promise<ClientCredentials | undefined>;
  readonly transport: Transport;
  /** A further source of bundles and other public data. */
  readonly nearby?: Nearby | undefined;
  readonly mirrors?: readonly Mirror[];
  readonly checks: SignatureChecks;
  readonly clock: Clock;
  /** Has the committee of a bundle correct `clock`, after an error that a wrong time would explain. */
  readonly checkClock?: (trust: MeshTrust, signal?: AbortSignal) => Promise<unknown>;
  /** Drops what a thief of the replaced group keys can have left behind. May be called twice for one recovery. */
  readonly onRecovery?: () => Promise<void>;
  /**
   * Whether the device's time, heads or lists are ahead of the machine's clock. A confirmed recovery then drops them even
   * if it changes no keys, since the thief can have led the device to the recovered ones.
   */
  readonly isDatedAhead?: () => boolean;
  /** Called with the error of a failed write, if the device goes on with what it has in memory. */
  readonly onUnstored?: (error: unknown) => void;
  /** Numbers in [0, 1), to spread devices over validators. */
  readonly random: () => number;
  /** Called with each successful answer of a member. */
  readonly onAnswer?: (seat: number, answer: ClientAnswer) => void;
}
