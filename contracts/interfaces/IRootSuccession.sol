// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";

/// @title Renewal of the root CA's certificate, and replacement of its key
/// @notice A replacement needs the old key, the new key and the swarm. If the old key has named the new one in advance,
/// as a spare key, the replacement waits for `recoverySeconds`. The swarm can cancel it meanwhile; the old key cannot,
/// because it may be stolen. The contract does not parse certificates: readers verify them (docs/protocol/root.md).
interface IRootSuccession {
    /// @notice A root key (x, y), and the previous key's signature (r, s) over the statement RootSuccession. That is
    /// signed in the domain of the mesh's first anchor, which devices know.
    /// @param certificateHash keccak256 of the key's self-signed certificate.
    /// @param isSpare Whether the previous key signed in advance.
    struct RootLink {
        bytes32 x;
        bytes32 y;
        bytes32 certificateHash;
        bool isSpare;
        bytes32 r;
        bytes32 s;
    }

    /// @notice A pending replacement of the root key by a spare key.
    /// @param request Digest of the RootReplacement statement.
    /// @param generation Generation of the group keys that signed the request, which is void once they are replaced.
    /// @param until Last second of the waiting time.
    /// @param overlapUntil Unix time until which TLS software is given the old root too.
    struct WaitingRoot {
        bytes32 request;
        uint64 generation;
        uint64 until;
        uint64 overlapUntil;
        RootLink link;
    }

    /// @notice Root key `number` has signed another certificate for itself, X.509 DER.
    event RootRenewed(uint64 indexed number, bytes certificate);
    /// @notice A spare key can become root key `number` after `until`. This replaces any earlier request.
    event RootReplacementRequested(uint64 indexed number, bytes32 request, bytes32 certificateHash, uint64 until);
    /// @notice The swarm cancelled the waiting replacement.
    event RootReplacementCancelled(bytes32 request);
    /// @notice Root key `number` is now the current root key. Devices can reconstruct its {RootLink} from this event.
    event RootReplaced(
        uint64 indexed number,
        bytes certificate,
        bool isSpare,
        bytes32 r,
        bytes32 s,
        uint64 overlapUntil
    );

    /// @notice These contracts have no committee in office: the mesh has not moved here yet, has moved on, or is
    /// dissolved.
    error AnchorNotInOffice();
    /// @notice A recovery is under way: complete it before the root is replaced.
    error RootNeededForRecovery();
    /// @notice This key is or was a root key of the mesh: generate a new one.
    error RootKeyUsed(bytes32 x);
    /// @notice The certificate has more than 4096 bytes, or is not the one that was signed.
    error WrongRootCertificate(bytes32 certificateHash);
    /// @notice No replacement of the root is waiting: it was cancelled or completed, or the group keys have changed.
    error NoWaitingRoot();
    /// @notice The replacement of the root waits until `until`; it is `time`.
    error RootStillWaiting(uint64 until, uint256 time);

    /// @notice Publishes another certificate of the root key in force, by that key's statement RootRenewal.
    function renewRoot(bytes calldata certificate, bytes32 r, bytes32 s) external;

    /// @notice Replaces the root key, or starts the waiting time of a spare key. Anyone may submit it.
    /// @param r First half of the new key's signature over the statement RootReplacement (order-free).
    /// @param signature The swarm's signature over the same statement.
    function replaceRoot(
        RootLink calldata link,
        bytes calldata certificate,
        uint64 overlapUntil,
        uint64 expiry,
        bytes32 r,
        bytes32 s,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Puts the waiting key in force after its waiting time. Anyone may call it.
    function completeRootReplacement(bytes calldata certificate) external;

    /// @notice Cancels the pending replacement, authorised by the swarm's single-use RootCancellation statement.
    function cancelRootReplacement(uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice The root key in force. The mesh's first key has the number 0.
    function currentRoot() external view returns (bytes32 x, bytes32 y, uint64 number);
    /// @notice Root key `number`, from 1, also if it came into force before a move; all zero if there is none.
    function rootLink(uint64 number) external view returns (RootLink memory);
    /// @notice The waiting replacement; all zero if there is none.
    /// A request expires 30 days after the end of its wait.
    function waitingRoot() external view returns (WaitingRoot memory);
}
