/** The steps of a founding as one participant sees them: which are done, and the next one. */
import { formatEther } from "../../base/statements/ether.js";
import { OPEN_ADMISSION } from "../../base/statements/quorum.js";
import { shellWord } from "../../base/statements/shell.js";
import { visibleText } from "../../base/statements/text.js";
import { operatorName } from "./founders.js";
import type { GenesisMember } from "./genesis.js";
import type { MeshStatus } from "./mesh-status.js";

export const FOUNDING_ROLES = ["operator", "validator", "registrar"] as const;

/** Public facts of a data folder. */
export interface Participant {
  readonly role: (typeof FOUNDING_ROLES)[number];
  readonly folder: string;
  /** Undefined until `init` has completed. */
  readonly account: string | undefined;
  /** The file to send to the founder: member.json or initial-grant.json. */
  readonly request?: string | undefined;
  /** The genesis members whose names this participant knows. */
  readonly known: readonly GenesisMember[];
  /** A validator's own stake in wei, if it is not the minimum. */
  readonly stake?: bigint | undefined;
  readonly isDeploying?: boolean;
  /** Whether the validator's folder contains a consortium chain node that has never been started. */
  readonly hasIdleNode?: boolean;
  /** A file that an external root has to sign, without its extension. */
  readonly unsigned?: string | undefined;
  /** Returns the command line of a command on this folder. */
  readonly command: (words: string) => string;
}

export interface LedgerView {
  readonly meshPath: string;
  readonly status: Pick<MeshStatus, "office" | "ceremony" | "signing" | "members" | "parameters">;
  /** The participant's account balance in wei. */
  readonly balance: bigint;
  readonly hasGrant: boolean;
}

export interface Step {
  readonly what: string;
  readonly isDone: boolean;
  /** The instruction that is shown if this is the first incomplete step. */
  readonly next: string;
}

const step = (what: string, isDone: boolean, next: string): Step => ({ what, isDone, next });

function operatorSteps({ account, isDeploying, command }: Participant, view: LedgerView | undefined): Step[] {
  const found = command("mesh found --rpc URL... --chain-id NUMBER --member FILE... --fund AMOUNT");
  return [
    step("root CA and account", account !== undefined, command("mesh init")),
    step(
      "contracts and genesis",
      view !== undefined,
      isDeploying === true
        ? "repeat `swarmkeep mesh found` with the same options: it continues"
        : `fund ${account}, collect each validator's member.json, and run: ${found} (a consortium's own ledger needs no funds, and only --member)`,
    ),
  ];
}

function validatorSteps(who: Participant, view: LedgerView | undefined): Step[] {
  const { account, request, command } = who;
  const own = view?.status.members.find((member) => member.account === account);
  const isOpen = Number(view?.status.parameters.admission) === OPEN_ADMISSION;
  const stake = who.stake ?? view?.status.parameters.minimumStake ?? 0n;
  const isRegistered = own !== undefined && own.state !== "admitted";
  const run = command(`validator run --mesh ${shellWord(view?.meshPath ?? "mesh.json")}`);
  const hasRequest = request !== undefined || own !== undefined || isOpen;
  return [
    step("keys and member file", account !== undefined && hasRequest, command("validator init --operator NAME")),
    step(
      "mesh file",
      view !== undefined,
      who.hasIdleNode === true
        ? `send ${request} to the founder; with its chain.json, run: ${command("chain run --chain-file chain.json")}`
        : `send ${request} to the founder; with its mesh.json, run: ${command("mesh next --mesh mesh.json")}`,
    ),
    step(
      "admission",
      own !== undefined || isOpen,
      `the genesis does not name ${account}: send ${request} to the founder, for \`swarmkeep mesh admit\`, or \`mesh remove\` if it replaces a validator`,
    ),
    step(
      "funds",
      isRegistered || (view?.balance ?? 0n) > stake,
      `send ${account} the stake of ${formatEther(stake)}, and more for gas; it has ${formatEther(view?.balance ?? 0n)}`,
    ),
    step("your validator runs", isRegistered && own.answers !== false, run),
  ];
}

function registrarSteps({ account, folder, request, command }: Participant, view: LedgerView | undefined): Step[] {
  return [
    step("account", account !== undefined, command("fleet init --scope SCOPE --indexes NUMBER")),
    step("mesh file", view !== undefined, `send ${request} to the founder, and save its mesh.json in ${folder}`),
    step("grant", view?.hasGrant === true, `ask the operators for: swarmkeep mesh grant --registrar ${account}`),
    step("funds", (view?.balance ?? 0n) > 0n, `send ${account} funds for gas`),
  ];
}

/** Steps of the whole mesh, for which everybody waits. */
function commonSteps({ role, known, command }: Participant, view: LedgerView | undefined): Step[] {
  const { office, ceremony, signing, members = [], parameters } = view?.status ?? {};
  const first = members.slice(0, Number(parameters?.committeeSize));
  const names = (list: typeof members): string =>
    list
      .map(({ account }) => {
        const member = known.find((one) => one.account === account);
        return member?.name === undefined ? account : operatorName(member);
      })
      .join(", ");
  const absent = first.filter(({ state }) => state !== "active");
  const away = members.filter(({ seat, problem }) => seat !== undefined && problem !== undefined);
  const count =
    view === undefined || office !== undefined ? "" : ` (${first.length - absent.length} of ${first.length})`;
  const isOperator = role === "operator";
  return [
    step(
      `validators have staked${count}`,
      office !== undefined || (view !== undefined && absent.length === 0),
      isOperator
        ? `send ${view?.meshPath} to ${names(absent)}; each needs its stake and gas, and runs \`swarmkeep validator run\``
        : `wait for ${names(absent)}`,
    ),
    step("group keys", office !== undefined, `wait: the key ceremony is in the phase ${ceremony?.phase ?? "none"}`),
    step(
      "root's certificate for the keys",
      office?.certified === true,
      isOperator
        ? `let \`swarmkeep mesh found\` finish, or if it has ended, run: ${command("mesh certify")}`
        : "wait for the founder",
    ),
    step("the mesh signs", signing?.canSign === true, `wait for ${names(away) || "the validators to take office"}`),
  ];
}

const OWN_STEPS = { operator: operatorSteps, validator: validatorSteps, registrar: registrarSteps } as const;

/**
 * Returns the participant's checklist, and the instruction for its next step.
 * @param view undefined without a mesh file
 */
export function foundingSteps(who: Participant, view: LedgerView | undefined): { steps: Step[]; next: string } {
  const steps = [...OWN_STEPS[who.role](who, view), ...commonSteps(who, view)];
  const open = steps.find(({ isDone }) => !isDone);
  const afterwards =
    who.role === "registrar"
      ? `add devices: ${who.command("fleet add NAME --inventory LIST --out TOKENS")}`
      : "nothing: the mesh is founded";
  const signature = `where the root's key is, run \`openssl dgst -sha256 -sign KEY -out ${who.unsigned}.sig ${who.unsigned}.bin\`; then repeat the command that asked for it`;
  const next = open === undefined ? afterwards : who.unsigned === undefined ? open.next : signature;
  return { steps, next: visibleText(next) };
}
