"""Memory of revocation heads, so that no older head undoes a revocation (docs/protocol/ledger.md, section 1.7)."""

from encoding import Refused


class HeadMemory:
    """`newest` is [number, issued, root in hexadecimal] or None. `store` writes a newer value before it is used."""

    def __init__(self, newest=None, store=lambda newest: None):
        self.newest, self.store = newest, store

    @property
    def time(self):
        """A lower bound of the time, for a device without a clock."""
        return self.newest[1] if self.newest else 0

    def is_newer(self, head):
        if self.newest is None:
            return True
        number, issued, _ = self.newest
        return head.number >= number and head.issued >= issued and (head.number, head.issued) != (number, issued)

    def check(self, head):
        """Permits a newer head, or one with the newest head's list that was still valid when that was issued."""
        if self.is_newer(head):
            return
        number, issued, root = self.newest
        if not (head.number <= number and head.issued <= issued < head.expires and head.root.hex() == root):
            raise Refused("head-rollback", f"the revocation head {head.number} is superseded by head {number}")

    def forget_number(self):
        """For new group keys: a thief of the previous ones could have signed any number."""
        if self.newest is not None:
            self.newest = [0, *self.newest[1:]]
            self.store(self.newest)

    def remember(self, head):
        if self.is_newer(head):
            newest = [head.number, head.issued, head.root.hex()]
            self.store(newest)
            self.newest = newest
