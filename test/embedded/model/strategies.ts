/** What the dishonest members answer. They act together, and touch no other member's traffic. */
import { DAY } from "../../../scripts/tooling/docs/vectors/keys.js";
import { decodeRequest } from "../../../src/ca/core/request.js";
import { LOST, type Request, type Response, type SimulatedMesh, ok, refusal } from "../simulated-mesh.js";
import { type Draw, type Members, PATIENCE, QUOTA, TOO_FEW } from "./members.js";

/** @param position the number of requests for a certificate that have preceded this one without a pause */
export type Strategy = (request: Request, position: number) => Response;
export type MakeStrategy = (mesh: SimulatedMesh, members: Members, draw: Draw) => Strategy;

const [WANT_TIME, WANT_BUNDLE] = [refusal("clock-skew"), refusal("not-in-office")];
const NEW_ROOT = "swarmkeep-roots: 9\r\n";
const CODES = ["clock-skew", "not-in-office", "grace-over", "generation-old", "revoked", "serial-spent", "overloaded"];
const HEADERS = [NEW_ROOT, "swarmkeep-time: none\r\n", "swarmkeep-company: 9\r\n", "retry-after: 300\r\n"];

/** Spoils the request's serial, or else the first of the next period, if the request is still current then. */
function spoil(mesh: SimulatedMesh, members: Members, { body }: Request): boolean {
  const { request } = decodeRequest(body);
  return members.spoil(request) || members.spoil(request, mesh.now - (mesh.now % DAY) + DAY);
}

/**
 * Spoils a serial, and sends hints to tasks that it then stalls. It gives the last statement that a serial is spent, and
 * tries by further hints to be asked second when the patience ends, and first when the period does.
 */
const steering: MakeStrategy = (mesh, members) => {
  const stalls = new Map<string, number>();
  return (sent, position) => {
    const route = sent.path.replace(/\?.*/, "");
    if (stalls.has(route)) {
      mesh.milliseconds += stalls.get(route) as number;
      stalls.delete(route);
      return LOST;
    }
    if (route !== "/v1/certificate") return mesh.answer(sent);
    if (spoil(mesh, members, sent)) {
      mesh.milliseconds += 14_000;
      stalls.set("/v1/bundle", 30_000).set("/v1/time", 20_000);
      return { ...WANT_TIME, headers: NEW_ROOT };
    }
    const { name, k } = members.serialOf(decodeRequest(sent.body).request);
    if (k + 1 < QUOTA && members.spent.has(name)) return mesh.spent(sent);
    const patienceEnds = (members.claims.get(name)?.request.notBefore ?? 0) + PATIENCE + 900;
    const wanted = k + 1 < QUOTA && patienceEnds < mesh.now - (mesh.now % DAY) + DAY ? 1 : 0;
    if (position === wanted) return TOO_FEW;
    if (position === 1 || position === 2) return WANT_BUNDLE;
    if (position === 0 || wanted === 0) stalls.set("/v1/time", 0);
    return WANT_TIME;
  };
};

/** Spoils every serial that it can, and gives every hint just before each timeout. */
const stalling: MakeStrategy = (mesh, members) => (sent) => {
  if (sent.path === "/v1/certificate") spoil(mesh, members, sent);
  mesh.milliseconds += (sent.timeout as number) - 1;
  return { ...WANT_TIME, headers: HEADERS.join("") };
};

/** Spoils every serial that it can, and draws each delay, answer and header. It also replays its first answers. */
const mixing: MakeStrategy = (mesh, members, draw) => {
  const first = new Map<string, Uint8Array>();
  return (sent) => {
    const [isCertificate, timeout] = [sent.path === "/v1/certificate", sent.timeout as number];
    if (isCertificate) spoil(mesh, members, sent);
    else if (!first.has(sent.path)) first.set(sent.path, mesh.answer(sent).body);
    mesh.milliseconds += [0, draw(timeout), timeout - 1, timeout - 1][draw(4)] as number;
    const answers = [
      () => LOST,
      () => refusal(CODES[draw(CODES.length)] as string),
      () => WANT_TIME,
      () => (isCertificate ? mesh.spent(sent) : mesh.answer(sent)),
      () => (isCertificate ? TOO_FEW : ok(first.get(sent.path) as Uint8Array)),
    ];
    const response = (answers[draw(answers.length)] as () => Response)();
    return { ...response, headers: HEADERS.filter(() => draw(2) === 0).join("") };
  };
};

export const STRATEGIES: Readonly<Record<string, MakeStrategy>> = { steering, stalling, mixing };
