/**
 * A committee whose honest members coordinate as src/ca/node/issuing/small-devices.ts does, with f dishonest members that
 * refuse as signers. The network between the device and the honest members is perfect.
 */
import { DAY, FIRST, NOW } from "../../../scripts/tooling/docs/vectors/keys.js";
import { bundle, committee, member } from "../../../scripts/tooling/docs/vectors/trust-objects.js";
import { CLOCK_SKEW_SECONDS } from "../../../src/base/statements/cose.js";
import { type IssuanceRequest, decodeRequest } from "../../../src/ca/core/request.js";
import { LOST, type Request, type Response, type SimulatedMesh, refusal } from "../simulated-mesh.js";

export const QUOTA = 4;
export const PATIENCE = 7_200;
export const TOO_FEW: Response = { ...refusal("too-few-validators"), status: 503, headers: "retry-after: 2\r\n" };
/** How long a dishonest signer holds up an honest coordinator. */
const SIGNER_MILLISECONDS = 4_000;

/** Returns a whole number below the limit. */
export type Draw = (limit: number) => number;

export interface Serial {
  readonly name: string;
  readonly k: number;
}

/** A serial that too few honest members have signed. */
interface Claim {
  readonly request: IssuanceRequest;
  readonly signer: number;
  /** When each coordinator first met the conflict. */
  readonly conflicts: Map<number, number>;
  /** The next committee has the claim without a certificate, and so calls the serial spent at once. */
  isInherited: boolean;
}

/** A member's number is that in its host name, which `Request.seat` has. It stays when the seats change. */
export class Members {
  readonly faults: number;
  readonly dishonest: readonly number[];
  /** In the order of their seats. */
  inOffice: number[];
  readonly claims = new Map<string, Claim>();
  /** The serials for which an honest member has signed `serial-spent`. */
  readonly spent = new Set<string>();
  readonly #switchedOff = new Set<number>();
  readonly #mesh: SimulatedMesh;
  readonly #draw: Draw;
  #newest: number;

  constructor(mesh: SimulatedMesh, seats: number, draw: Draw) {
    [this.#mesh, this.#draw, this.#newest] = [mesh, draw, seats];
    this.faults = Math.floor((seats - 1) / 3);
    this.inOffice = Array.from({ length: seats }, (_, i) => i + 1);
    // Neighbours can stall one after another.
    this.dishonest = this.inOffice.slice(-this.faults);
    this.#publish();
  }

  get honest(): number[] {
    return this.inOffice.filter((one) => !this.dishonest.includes(one));
  }

  /** Replaces some honest members, of which each is switched off or stays a server. The dishonest ones stay. */
  handOver(): void {
    for (let left = 1 + this.#draw(this.honest.length); left > 0; left--) {
      const leaving = this.honest[this.#draw(this.honest.length)] as number;
      if (this.#draw(2) === 0) this.#switchedOff.add(leaving);
      this.inOffice[this.inOffice.indexOf(leaving)] = ++this.#newest;
    }
    this.inOffice.push(...this.inOffice.splice(0, this.#draw(this.inOffice.length)));
    // The dishonest members decide whether more than f report a claim.
    for (const claim of this.claims.values()) claim.isInherited ||= this.#draw(2) === 0;
    this.#publish();
  }

  #publish(): void {
    const members = this.inOffice.map((one, i) => member(one).with(0, i + 1));
    this.#mesh.bundle = bundle({ list: committee(FIRST, { tick: this.#mesh.now - NOW + 2_000, members }) });
  }

  serialOf({ period, k }: IssuanceRequest, at = this.#mesh.now): Serial {
    const current = Math.floor(at / DAY);
    const next = period === current ? k : 0;
    return { name: `${current}/${next}`, k: next };
  }

  /** Lets one honest member sign a request, at a time at which it is current. Returns whether the serial was free. */
  spoil(request: IssuanceRequest, at = this.#mesh.now): boolean {
    const { name, k } = this.serialOf(request, at);
    if (k >= QUOTA || at - request.notBefore > CLOCK_SKEW_SECONDS) return false;
    if (this.claims.has(name) || this.#mesh.issued.has(name)) return false;
    this.claims.set(name, { request, signer: this.honest[0] as number, conflicts: new Map(), isInherited: false });
    return true;
  }

  /** Answers as an honest member, a former one, or an address of the token. */
  answer(request: Request): Response {
    const [mesh, { seat, path }] = [this.#mesh, request];
    if (this.#switchedOff.has(seat)) {
      mesh.milliseconds += request.timeout as number;
      return LOST;
    }
    if (seat !== 0 && !this.inOffice.includes(seat)) {
      const response = request.body.length > 0 ? refusal("not-in-office") : mesh.answer(request);
      return { ...response, headers: "swarmkeep-time: none\r\n" };
    }
    return path === "/v1/certificate" ? this.#coordinate(request) : mesh.answer(request);
  }

  #coordinate(sent: Request): Response {
    const [mesh, { request }] = [this.#mesh, decodeRequest(sent.body)];
    const [{ name, k }, arrival] = [this.serialOf(request), mesh.now];
    if (k >= QUOTA) return refusal("quota-exceeded");
    mesh.milliseconds += SIGNER_MILLISECONDS;
    if (mesh.now - request.notBefore > CLOCK_SKEW_SECONDS) return refusal("clock-skew");
    // The simulated mesh takes the period from its clock.
    if (this.serialOf(request).name !== name) return TOO_FEW;
    const claim = this.claims.get(name);
    const isFree = claim === undefined || (!claim.isInherited && !this.inOffice.includes(claim.signer));
    if (isFree || claim.request.notBefore === request.notBefore || mesh.issued.has(name)) return mesh.answer(sent);

    const since = claim.conflicts.get(sent.seat) ?? arrival;
    claim.conflicts.set(sent.seat, since);
    const isTooOld = arrival - claim.request.notBefore > (request.expires - request.notBefore) / 2;
    const isOwnRecord = claim.isInherited || (sent.seat === claim.signer && isTooOld);
    if (!isOwnRecord && (k + 1 >= QUOTA || arrival - since < PATIENCE)) return TOO_FEW;
    this.spent.add(name);
    return mesh.spent(sent);
  }
}
