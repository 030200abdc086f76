export function shiftedClock(seconds: number): Record<string, string>;
export function canShiftClock(): boolean;
