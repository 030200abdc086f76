/** The output of the commands that change the settings of single devices. */
import type { SettingsReport } from "../../fleet/device-settings.js";
import { SETTINGS, type SettingName } from "../../fleet/setting-kinds.js";
import { settingWarnings } from "../../registrar/settings.js";
import type { CommandContext } from "../../terminal/command.js";
import { warn } from "../shared/warning.js";

/** Warns of the problems of an update, and returns the output lines for the rest of it. */
export function reportSettings(context: CommandContext, report: SettingsReport): string[] {
  const { changed, missed } = report;
  for (const warning of settingWarnings(report)) warn(context, warning);
  const counts = Object.entries(changed).flatMap(([name, devices]) =>
    devices === 0 ? [] : [`${SETTINGS[name as SettingName].kind.what} ${devices}`],
  );
  return [
    ...(counts.length === 0 ? [] : [`changed      ${counts.join(", ")}; each from the device's next certificate on`]),
    ...missed.map((account) => `not there    ${account} does not have them yet, and will fetch them`),
  ];
}
