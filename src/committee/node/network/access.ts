/** Enforces the table of routes on the main port (docs/reference/routes.md). */
import type { Peer, Route } from "../../../base/net/server.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { seatOf } from "../office/committee.js";
import type { SigningStatus } from "../signing-status.js";
import { type CalledRoute, type Caller, expectCertifiedDevice, expectClientKey, expectValidator } from "./caller.js";
import { type Access, portsOf, rowOf } from "./route-table.js";
import { standingOf } from "./standing.js";

type Status = Pick<SigningStatus, "projection" | "committee" | "isCatchingUp" | "inOffice">;

export interface GuardOptions {
  /** Throws for an invalid certificate, which is refused on every path. */
  readonly identify: (peer: Peer) => Caller;
  /** Missing in a process that serves no routes for validators. */
  readonly status?: Status | undefined;
  /** Called with each identified caller. */
  readonly onCall?: (caller: Caller) => void;
}

/**
 * Returns routes whose handlers are reached only by the callers that the table names.
 * @throws RangeError for a route without a row
 */
export function guardedRoutes(routes: readonly CalledRoute[], { identify, status, onCall }: GuardOptions): Route[] {
  return routes.map(({ admit, onRefused, ...route }): Route => {
    const row = rowOf("main", route);
    const { access, authority } = row;
    const admitCaller = (peer: Peer): void => {
      const caller = identify(peer);
      expectAccess(access, peer, caller, status);
      admit?.(peer, caller);
    };
    // A large body is read only from a caller that has access.
    const checksFirst = admit !== undefined || (access !== "anyone" && route.bodyBytes !== undefined);
    return {
      ...route,
      allowsPlain: portsOf(row).includes("main-plain"),
      ...(checksFirst && { admit: admitCaller }),
      handle(exchange) {
        let caller: Caller;
        try {
          caller = identify(exchange.peer);
        } catch (error) {
          // Serve public files even while client certificates cannot be verified because the ledger is unreachable.
          const isPublic = access === "anyone" && route.method === "GET";
          if (isPublic && error instanceof SwarmkeepError && error.code === "ledger-away")
            return route.handle(exchange, { kind: "anyone" });
          onRefused?.(error, exchange);
          throw error;
        }
        onCall?.(caller);
        expectAccess(access, exchange.peer, caller, status);
        // Reject registrars while catching up, because the stale state may contain grants that have since been
        // cancelled.
        if (authority === "registrar" && status?.isCatchingUp === true) throw catchingUp();
        return route.handle(exchange, caller);
      },
    };
  });
}

function expectAccess(access: Access, peer: Peer, caller: Caller, status: Status | undefined): void {
  if (access === "anyone") return;
  if (access === "key") return void expectClientKey(peer.certificate);
  if (access === "device") return void expectCertifiedDevice(caller);
  // Reject validators while catching up, because the stale state may contain removed validators and keys.
  if (status === undefined || status.isCatchingUp) throw catchingUp();
  const { account } = expectValidator(caller);
  if (access === "validator") return;
  if (status.committee !== undefined && seatOf(status.committee.accounts, account) !== undefined) return;
  const standing = standingOf(status.projection, account);
  if (access === "voter" && standing === "seated") return;
  // At a handover, one side may have read further blocks than the other. An answer of 503 lets clients try again.
  if (standing === "seated" || standing === "leaving") status.inOffice();
  throw standing === "seated" ? notInOfficeYet(account) : notAMember(account);
}

function catchingUp(): SwarmkeepError {
  return new SwarmkeepError("this validator is still reading the ledger, so it cannot identify its callers", {
    kind: "network",
    code: "ledger-away",
    advice: "Use another validator, or try again in a moment.",
  });
}

function notInOfficeYet(account: string): SwarmkeepError {
  return refused(
    "statement-unknown",
    `${account} is not in office yet according to the blocks that this validator has read`,
    "Send it again when this member has read further blocks.",
    { account },
  );
}

function notAMember(account: string): SwarmkeepError {
  return refused(
    "not-a-member",
    `this request is for members only, but the validator ${account} is not in office`,
    "Send the request as a member of the committee in office.",
    { account },
  );
}

/** Returns a device's rate-limit key; undefined for other clients and for rejected certificates. */
export function deviceAt({ identify }: GuardOptions, peer: Peer): string | undefined {
  try {
    const caller = identify(peer);
    return caller.kind === "device" ? `device ${caller.index}` : undefined;
  } catch {
    return undefined;
  }
}
