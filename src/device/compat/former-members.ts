/**
 * Validators up to 0.5.0 go on serving their last CRL after they have lost their seat. Their answers lack
 * `LIST_HEADER`, and only their status shows that they have left.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { ClientAnswer } from "../../base/net/client.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { LIST_HEADER } from "../../ca/core/x509/list-changes.js";
import { PATH, decodeStatus } from "../../committee/core/api.js";
import type { Servers } from "../mesh/public-data.js";

const REMEMBERED = 256;

/** Returns whether the sender of a list would also serve it without a seat. */
export function mayBeFormer({ headers }: Pick<ClientAnswer, "headers">): boolean {
  return headers !== undefined && headers[LIST_HEADER] === undefined;
}

export function isOfFormer(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.code === "former-member";
}

/**
 * Returns servers for CRLs, whose requests fail with `former-member` at such a validator.
 * @param provisioned further endpoints, which are asked for the new committee first: former members learn it late
 */
export function withoutFormerMembers(mesh: Servers, provisioned: readonly string[]): Servers {
  const former = new BoundedMap<string, true>(REMEMBERED);
  return {
    sources: mesh.sources,
    ask: (...given) => mesh.ask(...given),
    refresh(endpoints, signal) {
      const others = former.size === 0 ? [] : provisioned.filter((endpoint) => !former.has(endpoint));
      return mesh.refresh([...endpoints, ...others], signal);
    },
    async request(member, request) {
      const [answer, { signal }] = [await mesh.request(member, request), request];
      former.delete(member.endpoint);
      if (!mayBeFormer(answer)) return answer;
      const hasLeft = await mesh
        .request(member, { method: "GET", path: PATH.status, ...(signal && { signal }) })
        .then(({ body }) => decodeStatus(body).seat === 0)
        .catch(() => false);
      if (!hasLeft) return answer;
      former.set(member.endpoint, true);
      throw new SwarmkeepError(`the validator at ${member.endpoint} has no seat, so its list may be superseded`, {
        kind: "network",
        code: "former-member",
        advice: "No action is needed: the agent asks other validators.",
      });
    },
  };
}
