/** Settings of the reader: colour scheme and time zone, stored in the browser. */
import { signal } from "@preact/signals";

import { onChange } from "./signal.js";

export type Zone = "local" | "utc";
export type Theme = "system" | "light" | "dark";

function remembered<T extends string>(name: string, values: readonly T[], otherwise: T): T {
  try {
    const value = localStorage.getItem(name) as T | null;
    return value !== null && values.includes(value) ? value : otherwise;
  } catch {
    return otherwise;
  }
}

function remember(name: string, value: string): void {
  try {
    localStorage.setItem(name, value);
  } catch {
    // If storage is unavailable, the setting lasts until the page is reloaded.
  }
}

export const zone = signal<Zone>(remembered("zone", ["local", "utc"], "local"));
export const theme = signal<Theme>(remembered("theme", ["system", "light", "dark"], "system"));

const darkSystem = matchMedia("(prefers-color-scheme: dark)");
/** The system's colour scheme, for drawings that cannot follow the style sheet. */
export const isSystemDark = signal(darkSystem.matches);
darkSystem.addEventListener("change", ({ matches }) => (isSystemDark.value = matches));

function applyTheme(value: Theme): void {
  if (value === "system") delete document.documentElement.dataset["theme"];
  else document.documentElement.dataset["theme"] = value;
}

applyTheme(theme.value);
onChange(theme, (value) => {
  applyTheme(value);
  remember("theme", value);
});
onChange(zone, (value) => remember("zone", value));

/** Current time of the reader's clock, updated every second. */
export const now = signal(Date.now() / 1000);
setInterval(() => (now.value = Date.now() / 1000), 1000);
