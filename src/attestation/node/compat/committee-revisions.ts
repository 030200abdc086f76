/**
 * Tracks which members support newer appraisal rules (docs/protocol/attestation.md, section 11). A record is logged
 * once more than f members have signed it, so without this check a few updated members could put a device on hold with
 * a verdict that no quorum signed.
 */
import type { Peers } from "../../../committee/node/published.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { committeeOutdated, revisionOf } from "../../core/compat/member-revision.js";

/** Seconds after which members are asked again. */
const REFRESH_SECONDS = 10;

interface Survey {
  readonly revisions: Map<number, number>;
  time: number;
  answered: Promise<unknown>;
}

export class CommitteeRevisions {
  readonly #nowSeconds: () => number;
  /**
   * The surveys are keyed by `Peers`, which is recreated for each term of office, so each committee is surveyed afresh.
   */
  readonly #surveys = new WeakMap<Peers, Survey>();

  constructor(nowSeconds: () => number) {
    this.#nowSeconds = nowSeconds;
  }

  #survey(peers: Peers): Survey {
    const survey = this.#surveys.get(peers) ?? { revisions: new Map(), time: -Infinity, answered: Promise.resolve() };
    this.#surveys.set(peers, survey);
    if (this.#nowSeconds() < survey.time + REFRESH_SECONDS) return survey;
    survey.time = this.#nowSeconds();
    survey.answered = Promise.allSettled(
      peers.seats.map(async (seat) => {
        const revision = await revisionOf((path, limits) => peers.get(seat, path, limits));
        if (revision !== undefined) survey.revisions.set(seat, revision);
      }),
    );
    return survey;
  }

  /** Returns the revision that each seat last reported. Seats that never answered are missing. */
  async of(peers: Peers): Promise<ReadonlyMap<number, number>> {
    const { answered, revisions } = this.#survey(peers);
    await answered;
    return revisions;
  }

  /**
   * Checks that a quorum implements this revision of the appraisal rules.
   * @throws SwarmkeepError `committee-outdated` unless t members, this one included, have the revision
   */
  async expect(peers: Peers, revision: number): Promise<void> {
    const { t } = quorumOf(peers.seats.length + 1);
    const { answered, revisions } = this.#survey(peers);
    const able = (): number => 1 + [...revisions.values()].filter((one) => one >= revision).length;
    // A silent member must not delay requests for which enough others are known.
    if (able() < t) await answered;
    if (able() < t) throw committeeOutdated("this evidence or its policy", able(), t);
  }
}
