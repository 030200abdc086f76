/** The environment that systemd gives the process of a service (systemd.exec(5), since systemd 248). */

/** Whether systemd started this very process. Shells and other children of a service only inherit the variable. */
export function isService(): boolean {
  return process.env["SYSTEMD_EXEC_PID"] === String(process.pid);
}

/** Returns the first folder of the service's `StateDirectory=`; undefined without one, and outside a service. */
export function serviceStateFolder(): string | undefined {
  return isService() ? process.env["STATE_DIRECTORY"]?.split(":")[0] : undefined;
}
