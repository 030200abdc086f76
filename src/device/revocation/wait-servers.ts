/** The mirrors or members at which a device waits for a list, behind one interface. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { ClientAnswer } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { proxyFor } from "../../base/net/proxy-settings.js";
import { BRIEF, LIST_HEADER, WAIT } from "../../ca/core/x509/list-changes.js";
import type { Mesh } from "../mesh/mesh.js";
import type { FetchLimits } from "../nearby/nearby.js";

/** The longest wait is shorter than the five minutes after which many proxies close a silent connection. */
export const WAIT_SECONDS = 270;

export interface WaitAnswer {
  readonly body: Uint8Array;
  /** Whether silence on this connection means that there is no news. TCP's probes end at a proxy or mirror. */
  readonly allowsLongWait?: boolean;
  /** The seconds after which a member without room wants to be asked again. */
  readonly retryAfter?: number | undefined;
  /** A member's `LIST_HEADER`. */
  readonly mark?: unknown;
}

export interface WaitServer {
  readonly name: string;
  get(this: void, path: string, onBegun?: () => void): Promise<Uint8Array>;
  wait(path: string, waitSeconds: number): Promise<WaitAnswer>;
}

export interface WaitServerOptions {
  readonly mesh: Mesh;
  readonly limits: Required<FetchLimits>;
  readonly signal: AbortSignal;
}

/** Returns the mirrors, or else the members, the nearest first. */
export function waitServers({ mesh, limits, signal }: WaitServerOptions): WaitServer[] {
  const held = (waitSeconds: number): FetchLimits => ({
    ...limits,
    timeoutMilliseconds: limits.timeoutMilliseconds + 1000 * waitSeconds,
  });
  const { mirrors = [] } = mesh.sources;
  if (mirrors.length > 0) {
    const note = (answer: Pick<ClientAnswer, "headers">): void => mesh.rootNews.note(0, answer);
    return mirrors.map((mirror, i) => ({
      name: String(i),
      get: (path, onBegun) => mirror.get(path, { ...limits, onBegun }, signal, note),
      // A mirror may hold a request for longer than the device prefers.
      wait: async (path, waitSeconds) => ({
        body: await mirror.get(path, { ...held(WAIT_SECONDS), waitSeconds }, signal, note),
      }),
    }));
  }
  return mesh.nearestFirst(mesh.committee.members.filter(({ endpoint }) => endpoint !== "")).map((member) => ({
    name: `${member.endpoint} ${bytesToHex(member.tlsPin)}`,
    get: async (path, onBegun) =>
      (await mesh.request(member, { method: "GET", path, ...limits, onBegun, signal })).body,
    async wait(asked, waitSeconds) {
      const path = `${asked}&${WAIT}=${waitSeconds}&${BRIEF}`;
      const answer = await mesh.request(member, { method: "GET", path, ...held(waitSeconds), isHeld: true, signal });
      const retryAfter = Number(answer.headers?.["retry-after"]);
      return {
        body: answer.body,
        allowsLongWait: proxyFor(parseEndpoint(member.endpoint)) === undefined,
        retryAfter: retryAfter >= 0 ? retryAfter : undefined,
        mark: answer.headers?.[LIST_HEADER],
      };
    },
  }));
}
