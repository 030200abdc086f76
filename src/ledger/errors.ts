/** Errors of the ledger and of connections to it: one class, distinguished by `code`. */
import { SwarmkeepError, type ErrorKind } from "../base/statements/errors.js";

const CODES = {
  /** no server answers at the endpoint, or the connection broke */
  refused: ["network", "Check that the node is running and that its address is correct."],
  timeout: ["network", "Check the load of the node and the network connection to it."],
  /** the server at the endpoint does not speak JSON-RPC */
  "not-json-rpc": ["network", "Check the endpoint's address: another program answers there."],
  /** the endpoint, or a firewall in front of it, denies access (HTTP 401 or 403) */
  "access-denied": [
    "network",
    "Check the access key in the endpoint's address, and whether its provider or firewall admits this machine.",
  ],
  /** the endpoint limits the rate of requests (HTTP 429, or an equivalent JSON-RPC error) */
  "rate-limited": ["network", "Use your own node, or a provider plan that allows more requests."],
  /** an answer exceeds this program's limit, or the endpoint refuses even the smallest request */
  "too-large": [
    "network",
    "Use your own node and raise its limits for eth_getLogs: see docs/operate/chains.md for the settings.",
  ],
  "wrong-chain": ["usage", "Use an endpoint of the mesh's chain."],
  /** the endpoint answered with a JSON-RPC error; `details.data` contains revert data if there is any */
  rpc: ["network", "Use a node that supports this request."],
  /** the endpoint's answer does not have the expected form */
  "bad-answer": ["network", "Use another node: this one violates the JSON-RPC specification."],
  /** a block's fields do not hash to its hash */
  "bad-header": [
    "network",
    "Do not trust this endpoint. If it is your own node, it runs a fork that is newer than this program.",
  ],
  /** a Merkle-Patricia proof is invalid or proves another value */
  "bad-proof": ["network", "Do not trust this endpoint: use your own node."],
  "too-few-endpoints": ["usage", "Give your own node, or two independent endpoints."],
  /** the node or its chain lacks a feature that a mesh needs; `details.missing` names it */
  "unfit-node": ["environment", "See docs/operate/chains.md for the requirements of nodes."],
  "endpoints-disagree": ["network", "Find out which endpoint is wrong; validators sign nothing until enough agree."],
  /** an endpoint lacks data that another one has: it is still synchronising */
  behind: ["network", "Wait until the node is synchronised."],
  /** the node has dropped old blocks, logs or transactions; `details` has `endpoint` and `block` */
  "history-missing": [
    "environment",
    "Make a validator of the mesh reachable, whose signed snapshot replaces old events, or name a node that has this block in `rpc` of the mesh file.",
  ],
  /** no endpoint returns the events to which the header of a final block commits */
  "logs-incomplete": [
    "network",
    "Check the node, or add further endpoints to `rpc` of the mesh file. The validator signs again once it has read these events.",
  ],
  /** a finalised block that was already processed has been replaced */
  reorganised: [
    "network",
    "Stop signing, and find out whether the chain violated its finality or the endpoint serves another chain.",
  ],
  /** the log of attestation records does not contain a head that was seen before */
  "log-forked": [
    "network",
    "Ask the operators of the mesh whether the chain was reset. Otherwise do not trust this endpoint, or the source of the head.",
  ],
  /** a contract's log cannot be decoded */
  "bad-log": ["internal", "Use the version of this program with which the mesh was deployed."],
  /** there is no mesh at the address */
  "no-mesh": ["usage", "Give the address of a TrustAnchor that accepted its genesis."],
  /** the mesh has contracts that are newer than this program */
  "unknown-release": ["usage", "Install a newer version of this program."],
  /** no node shows the root CA's signature for a move to contracts of release 2 or 3 */
  "move-unproven": [
    "environment",
    "Use a node that has these blocks, or ask the founder. In the mesh file, add the anchor of a genuine move to `confirmedAnchors`; for a false one, set `unmovedAnchor` to the former anchor.",
  ],
  /** a contract refused a call; `details.error` is the name of its error */
  reverted: ["refused", "See the documentation of the error in the contract's interface (contracts/interfaces)."],
  /** a transaction exceeds the limit for fee or gas, or the account lacks funds */
  unsendable: ["environment", "Fund the account, or raise the limit."],
  /** a transaction was sent, and may have been mined or may still be; `details.hashes` has its versions */
  "outcome-unknown": [
    "network",
    "Look these hashes up at a node of the chain before you repeat the command: the transaction may have taken effect.",
  ],
  /** an earlier command made an equal payment long ago, and never reported it; `details` has `transaction` and `path` */
  "paid-before": ["usage", "If you meant that payment, nothing is left to do. To pay again, remove its file first."],
  /** a daemon's transaction exceeds what its operator has allowed */
  "spending-limit": [
    "environment",
    "Find the cause, and raise the limit if it is legitimate: see docs/operate/spending.md.",
  ],
  /** the local node exited, or did not start */
  "node-ended": [
    "environment",
    "Correct the reported problem and repeat the command. With --fresh it starts a new mesh at another port, and keeps the old data in a renamed folder.",
  ],
} as const satisfies Record<string, readonly [ErrorKind, advice: string]>;

export type LedgerErrorCode = keyof typeof CODES;

export class LedgerError extends SwarmkeepError {
  override readonly name = "LedgerError";
  declare readonly code: LedgerErrorCode;

  constructor(
    code: LedgerErrorCode,
    message: string,
    details: Readonly<Record<string, unknown>> = {},
    cause?: unknown,
    /** Replaces the default advice for the error code. */
    advice?: string,
  ) {
    const [kind, usual] = CODES[code];
    super(message, { kind, code, advice: advice ?? usual, details, cause });
  }
}

/** Transient node and connection errors, which can clear without a change to this program or its settings. */
const TRANSIENT_ERRORS: ReadonlySet<LedgerErrorCode> = new Set([
  "refused",
  "timeout",
  "not-json-rpc",
  "access-denied",
  "rate-limited",
  "too-large",
  "rpc",
  "bad-answer",
  "behind",
  "logs-incomplete",
  "endpoints-disagree",
  "outcome-unknown",
]);

/** Whether waiting and trying again can help. */
export function isTransientLedgerError(error: unknown): boolean {
  return error instanceof LedgerError && TRANSIENT_ERRORS.has(error.code);
}

/** Returns the error for an endpoint that has answered with HTTP 401 or 403. */
export function accessDenied(label: string, status: number): LedgerError {
  return new LedgerError("access-denied", `the ledger endpoint ${label} refuses access (HTTP ${status})`, { status });
}
