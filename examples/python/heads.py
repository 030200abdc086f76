"""Memory of revocation heads, so that no older head undoes a revocation (docs/protocol/ledger.md, section 1.7)."""

from encoding import Refused


class HeadMemory:
    """`newest` is [number, issued, root in hexadecimal] or None. `store` writes a newer value before it is used."""

    def __init__(self, newest=None, store=lambda newest: None):
        self.newest, self.store = newest, store

    @property
    def time(self):
        """A lower bound of the time, for a device without a clock.

        The committee list's time does not count here, since this example cannot verify that list's signature.
        """
        return self.newest[1] if self.newest else 0

    def check(self, head, received=None, now=None):
        """Permits an older head only if it has the newest list, and was still valid when that was issued.

        In a message that was `received` before the newest head, the same list suffices.
        """
        if self.newest is None:
            return
        number, issued, root = self.newest
        in_time = issued < head.expires or (received is not None and received < min(issued, now))
        if (head.issued, head.number) < (issued, number) and not (in_time and head.root.hex() == root):
            raise Refused("head-rollback", f"the revocation head {head.number} is older than head {number}")

    def remember(self, head):
        if self.newest is None or (head.issued, head.number) > (self.newest[1], self.newest[0]):
            newest = [head.number, head.issued, head.root.hex()]
            self.store(newest)
            self.newest = newest
