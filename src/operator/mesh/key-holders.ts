/**
 * Shows the members that hold shares of the group keys before the root CA certifies those keys, so that the founder can
 * compare them with the intended members.
 */
import { ZeroAddress } from "ethers";

import { visibleText } from "../../base/statements/text.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { operatorName } from "./founders.js";
import type { GenesisMember } from "./genesis.js";

export interface KeyHolder {
  readonly seat: number;
  readonly account: string;
  /** keccak256 of the operator's name, as in `member.json`. */
  readonly operator: string;
  /** Known only for members of the genesis. */
  readonly name?: string;
  readonly endpoint: string;
  /** Position among the candidates, from 1; those of the genesis list are first, in its order. */
  readonly position: number;
  /**
   * Whether the genesis lists this validator for one of the initial seats, as opposed to a reserve or a later
   * candidate.
   */
  readonly isOfFirst: boolean;
}

/** Returns the committee in office, by seat. @param known members whose names are shown */
export async function keyHolders(
  { contracts }: MeshLedger,
  known: readonly GenesisMember[],
): Promise<readonly KeyHolder[]> {
  const { anchor, groupKeys, registry } = contracts;
  const [{ committeeSize }, committee, candidates] = await Promise.all([
    anchor.parameters(),
    groupKeys.committee(),
    registry.candidates(),
  ]);
  const seated = committee.map((account, i) => ({ account, seat: i + 1 })).filter((one) => one.account !== ZeroAddress);
  return Promise.all(
    seated.map(async ({ account, seat }) => {
      const { operator, endpoint } = await registry.validator(account);
      const position = candidates.indexOf(account) + 1;
      const name = known.find((one) => one.account === account && one.operator === operator)?.name;
      const isOfFirst = position <= Number(committeeSize);
      return { seat, account, operator, ...(name !== undefined && { name }), endpoint, position, isOfFirst };
    }),
  );
}

/** Returns one line for each seat. */
export function describeHolders(holders: readonly KeyHolder[]): string {
  const place = ({ position, isOfFirst }: KeyHolder): string =>
    `candidate ${position}: ${isOfFirst ? "planned for a seat" : "a reserve, or joined later"}`;
  const width = Math.max(0, ...holders.map(({ endpoint }) => endpoint.length));
  const nameWidth = Math.max(0, ...holders.map((holder) => operatorName(holder).length));
  return holders
    .map((holder) => {
      const { seat, account, endpoint } = holder;
      return `seat ${String(seat).padEnd(3)} ${account}  operator ${operatorName(holder).padEnd(nameWidth)}  ${visibleText(endpoint).padEnd(width)}  ${place(holder)}`;
    })
    .join("\n");
}

/**
 * Returns the lines that the root CA's owner confirms.
 * @param hosts all hosts in the certificate, including reserves' hosts and hosts that a holder no longer uses
 */
export function describeCertification(holders: readonly KeyHolder[], hosts: readonly string[]): string[] {
  return [
    "The root CA is about to certify the group keys of this committee:",
    ...describeHolders(holders).split("\n"),
    `Validators can then get certificates for these hosts, and for all names below them: ${hosts.join(", ")}`,
    "Compare accounts and operators with the member.json of each validator. If unknown validators took seats, found a new mesh.",
  ];
}
