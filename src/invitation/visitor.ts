/** The guest's side of an invitation: it presents its offer, tries the others' ports, and fetches the public files. */
import * as v from "../base/encoding/schema.js";
import { parseEndpoint } from "../base/net/endpoint.js";
import { closedAmong } from "../base/net/port-probe.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError, systemCode } from "../base/runtime/errors.js";
import { visibleText } from "../base/statements/text.js";
import type { NodeFolder } from "../chain/node-folder.js";
import { LinkClient } from "../chain/node/link.js";
import type { Invitation } from "./invitation.js";
import {
  type Answer,
  type Offer,
  type Refusal,
  type Stage,
  type Visit,
  ANSWER,
  MAXIMUM_CLOSED,
  digestOf,
} from "./messages.js";

const MAXIMUM_SHOWN = 1_000;
/** OpenSSL's verdicts on a certificate that is not the pinned one. */
const OTHER_CERTIFICATE = /SELF_SIGNED_CERT|CERT_SIGNATURE_FAILURE|UNABLE_TO_(VERIFY|GET_ISSUER)/;

const refused = (code: Refusal, message: string, advice: string): SwarmkeepError =>
  new SwarmkeepError(message, { kind: "refused", code, advice });

const REFUSED: Readonly<Record<Refusal, () => SwarmkeepError>> = {
  "invitation-unknown": () =>
    refused(
      "invitation-unknown",
      "the host does not know this invitation",
      "Ask for the newest one: it may have been replaced.",
    ),
  "invitation-expired": () =>
    refused(
      "invitation-expired",
      "the invitation has expired",
      "Ask its sender to repeat the command that wrote it, which then writes a new one.",
    ),
  "invitation-used": () =>
    refused(
      "invitation-used",
      "other keys have used this invitation",
      "Tell its sender at once, who must not confirm those keys. For a new invitation, the sender stops its command, and repeats it with one more option: `swarmkeep mesh create --invite-again NAME`, or the same option of `mesh invite`.",
    ),
  "offer-refused": () =>
    refused(
      "offer-refused",
      "the host refuses these keys or ports",
      "Repeat the command with the options of its first run: after the confirmation they cannot change.",
    ),
};

/** Either the next file, or what delays it. */
export type Outcome =
  { readonly file: string; readonly waiting?: undefined } | { readonly file?: undefined; readonly waiting: string };

export class Visitor {
  readonly #invitation: Invitation;
  readonly #offer: Offer;
  readonly #link: LinkClient;
  readonly #clock: Clock;
  #tried: Visit["tried"];

  constructor(invitation: Invitation, node: NodeFolder, offer: Offer, clock: Clock = systemClock) {
    this.#invitation = invitation;
    this.#offer = offer;
    this.#link = new LinkClient(node);
    this.#clock = clock;
  }

  /**
   * Asks once for the file that follows `stage`. An unreachable host is only a delay, since its command may be repeated.
   * @throws SwarmkeepError `invitation-unknown`, `invitation-expired`, `invitation-used`, `offer-refused`, `other-host`
   */
  async ask(stage: Exclude<Stage, "mesh">): Promise<Outcome> {
    const answer = await this.#visit(stage);
    if (typeof answer === "string") return { waiting: `for the host at ${this.#invitation.endpoint}: ${answer}` };
    const { refusal, file, ports, waiting } = answer;
    if (refusal !== undefined) throw REFUSED[refusal]();
    if (file !== undefined) return { file };
    this.#tried = ports && { digest: digestOf(ports), closed: (await closedAmong(ports)).slice(0, MAXIMUM_CLOSED) };
    return { waiting: visibleText(waiting?.slice(0, MAXIMUM_SHOWN) || "for the host") };
  }

  /** Tells the host that the mesh file is stored. @returns whether the host has answered */
  async takeLeave(): Promise<boolean> {
    return typeof (await this.#visit("mesh").catch(() => "")) !== "string";
  }

  close(): void {
    this.#link.close();
  }

  /** Returns the answer, or the reason why there is none. */
  async #visit(stage: Stage): Promise<Answer | string> {
    const { endpoint, secret } = this.#invitation;
    const visit: Visit = { secret, offer: this.#offer, time: seconds(this.#clock), stage, tried: this.#tried };
    try {
      const answer = await this.#link.askAt(parseEndpoint(endpoint), this.#invitation, visit);
      return v.readJson(ANSWER, answer, v.unexpected(endpoint));
    } catch (cause) {
      const code = systemCode(cause) ?? "";
      if (code === "CERT_NOT_YET_VALID") return "this machine's clock is years behind";
      if (code === "ECONNREFUSED") return "its command does not run, or its port is closed";
      if (!OTHER_CERTIFICATE.test(code)) return visibleText(cause instanceof Error ? cause.message : String(cause));
      throw new SwarmkeepError(`the server at ${endpoint} is not the host that wrote this invitation`, {
        kind: "refused",
        code: "other-host",
        advice: "Nothing was sent to it. Check that address with the host, and ask for a new invitation.",
        cause,
      });
    }
  }
}
