"""The time at which a verifier judges."""

import time

from encoding import Refused

# Passed as `now` by a device without a clock.
UNKNOWN = "unknown"
# A time in the year 5138. Milliseconds have exceeded this number since 1973.
LATEST = 10**11


def verifier_time(now):
    """Returns `now`, or the system's time for None, for a check that also works without a clock."""
    return now if now == UNKNOWN else clock_time(now)


def clock_time(now):
    """Returns `now`, or the system's time for None, for a check that needs a clock."""
    return time.time() if now is None else checked_seconds(now, "now")


def checked_seconds(value, name, limit=LATEST):
    """Refuses NaN in particular, with which no comparison would find an expiry."""
    if type(value) in (int, float) and 0 <= value <= limit:
        return value
    raise Refused("bad-time", f"{name} has to be a number of seconds from 0 to {limit}, not {value!r}")
