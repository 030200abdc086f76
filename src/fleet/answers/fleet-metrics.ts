/** The states of a registrar's devices as metrics; deploy/monitoring/alerts.yml has their alerts. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { createMetrics } from "../../base/runtime/metrics.js";
import type { KeyState } from "../channel-keys/service.js";
import { type FleetAnswers, STOPPED } from "./answers.js";

export class FleetMetrics {
  readonly metrics = createMetrics(false);
  readonly #devices = this.metrics.gauge("swarmkeep_fleet_devices_count", "Registered devices", ["fleet"]);
  readonly #overdue = this.metrics.gauge(
    "swarmkeep_fleet_overdue_devices_count",
    "Devices that stopped renewing, and are neither revoked nor held",
    ["fleet"],
  );
  readonly #neverEnrolled = this.metrics.gauge(
    "swarmkeep_fleet_never_enrolled_devices_count",
    "Devices that never got a certificate, and are neither revoked nor held",
    ["fleet"],
  );
  readonly #cloned = this.metrics.gauge(
    "swarmkeep_fleet_cloned_devices_count",
    "Devices of which two keys keep renewing or two parties take joint keys, and that are not revoked",
    ["fleet"],
  );
  readonly #missingKeys = this.metrics.gauge(
    "swarmkeep_fleet_missing_channel_keys_count",
    "Channel keys that members lack or do not confirm",
    ["fleet"],
  );
  readonly #blocked = this.metrics.gauge(
    "swarmkeep_fleet_blocked_batches_count",
    "Batches of which no quorum of members has any channel key",
    ["fleet"],
  );
  readonly #keyErrors = this.metrics.gauge(
    "swarmkeep_fleet_key_check_errors_count",
    "Errors that kept channel keys from being checked in the last reading",
  );
  /** Fleets for which channel keys were ever reported, so that their gauges can be reset to 0. */
  readonly #keyed = new Set<number>();
  readonly #read = this.metrics.gauge("swarmkeep_fleet_read_timestamp_seconds", "Time of the last complete reading");

  /** Updates the channel key gauges. After an error, unchecked fleets keep their values: zeros would clear an alert. */
  readKeys({ holdings, shortages, unread }: KeyState): void {
    this.#keyErrors.set(unread.length);
    const checked = new Set(holdings.map(({ keyed }) => keyed.fleetId));
    for (const fleet of checked) this.#keyed.add(fleet);
    for (const fleet of unread.length > 0 ? checked : this.#keyed) {
      const own = shortages.filter((one) => one.fleet === fleet);
      const missing = own.reduce((sum, { keys }) => sum + keys, 0);
      this.#missingKeys.set({ fleet }, missing);
      this.#blocked.set({ fleet }, own.filter(({ blocksEnrolment }) => blocksEnrolment).length);
    }
  }

  /**
   * Updates the device gauges. If the validators' record of certificates is unavailable, the gauges keep their values,
   * because zeros would clear an alert.
   * @throws SwarmkeepError `too-few-validators`
   */
  async read(answers: Pick<FleetAnswers, "now" | "fleets" | "warnings">): Promise<void> {
    const fleets = await answers.fleets();
    if (fleets.some(({ states }) => states.unknown > 0)) {
      throw new SwarmkeepError(`the devices were not counted: ${answers.warnings().join("; ")}`, {
        kind: "network",
        code: "too-few-validators",
        advice: "Check the validators with `swarmkeep mesh status`, and try again.",
      });
    }
    for (const { fleet, devices, states, cloned } of fleets) {
      const stopped = STOPPED.reduce((sum, state) => sum + states[state], 0);
      this.#devices.set({ fleet }, devices);
      this.#overdue.set({ fleet }, stopped);
      this.#cloned.set({ fleet }, cloned);
      this.#neverEnrolled.set({ fleet }, states["never-enrolled"]);
    }
    this.#read.set(answers.now);
  }
}
