// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Evidence that a member voted for two contradicting statements (docs/protocol/statements.md, section 2.1)
/// @notice Votes on ordered (sequence-numbered) statements carry an ES256 signature over PartialEvidence by the
/// sender's TLS key. A statement's `place` is its position in the sequence, such as a tick or an epoch. Two votes for
/// different statements with the same place prove that the key's owner equivocated.
interface IEquivocations {
    /// @notice One signed vote.
    /// @param fields Fields of the statement, abi.encoded in the order of its EIP-712 type.
    /// @param partialHash keccak256 of the partial signature that was sent with the vote.
    /// @param r First half of the ES256 signature over the digest of PartialEvidence.
    /// @param s Second half, at most N / 2: the reporter normalises it.
    struct Vote {
        bytes fields;
        bytes32 partialHash;
        bytes32 r;
        bytes32 s;
    }

    /// @notice Two votes signed by the same key.
    /// @param kind Kind of both statements: 1 DrlHead, 2 Checkpoint, 4 Activation, 5 Beacon.
    /// @param keyX Coordinate of the registered P-256 TLS key.
    /// @param keyY The other coordinate.
    struct Equivocation {
        uint8 kind;
        bytes32 keyX;
        bytes32 keyY;
        Vote first;
        Vote second;
    }

    /// @notice `kind` is not a kind of ordered statement, or its fields do not have `length` bytes.
    error NotOrdered(uint8 kind, uint256 length);
    /// @notice The two statements are equal, or are about different places: they do not contradict each other.
    error NoEquivocation(uint8 kind, bytes32 place, bytes32 otherPlace);
    /// @notice The evidence was valid until `until` (a time, or an epoch for activations and beacons); it is now
    /// `now_`.
    error EvidenceExpired(uint256 until, uint256 now_);
    /// @notice The evidence is about `number` (a time or an epoch), but nothing after `latest` can have been signed
    /// yet.
    error EvidenceTooEarly(uint256 number, uint256 latest);
    /// @notice The owner replaced this TLS key, or the mesh left these contracts, at `time`, and the evidence is about
    /// a later vote.
    error KeyReplaced(uint256 time);
    /// @notice Heads and checkpoints from before the mesh moved here, at `moved` (0: it has not yet), are judged by the
    /// previous registry: report them to `registry`.
    error JudgedBefore(address registry, uint64 moved);
    /// @notice `account` is already jailed until `until`: it is punished once per jail term.
    error AlreadyJailed(address account, uint256 until);
    /// @notice The key did not sign the evidence with this digest, or s is in the upper half.
    error InvalidEvidence(bytes32 digest);
    /// @notice This equivocation was already punished.
    error AlreadyPunished(bytes32 equivocation);

    /// @notice Whether the equivocation keccak256(abi.encode(pin, kind, place)) was punished.
    function equivocationPunished(bytes32 equivocation) external view returns (bool);
}
