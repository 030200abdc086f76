// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IAdoption, ILateAdoption} from "./IAdoption.sol";
import {IFleetRegistry} from "./IFleetRegistry.sol";

/// @title The distributed revocation list: one bit per device, and its signed heads
/// @notice Device i is bit i % 256 (0 is the least significant) of word i / 256. Revocations by the swarm's statement
/// are final. Registrars hold and release devices of their own fleets. A device is refused while it is revoked or held.
interface IRevocationList is IAdoption, ILateAdoption {
    /// @notice The list at a tick (docs/protocol/ledger.md, section 1.7).
    /// @param number Number of the tick.
    /// @param root SHA-256 Merkle root over the effective words.
    /// @param words Number of words in the tree before padding.
    /// @param issued Unix time of the tick.
    /// @param expires Unix time until which the head is fresh.
    /// @param blockNumber The block whose state the head describes.
    struct Head {
        uint64 number;
        bytes32 root;
        uint32 words;
        uint64 issued;
        uint64 expires;
        uint64 blockNumber;
    }

    /// @notice A finalised block that gateways check state proofs against.
    struct Checkpoint {
        uint64 number;
        uint64 blockNumber;
        bytes32 blockHash;
    }

    /// @notice Bitmaps of the devices in a word that were revoked and held at the predecessor before the move.
    struct LateWord {
        uint32 word;
        uint256 revoked;
        uint256 held;
    }

    /// @notice The swarm revoked these devices permanently. A `digest` of zero marks revocations copied from the
    /// predecessor, whose events have the reason, and those of {revokeUncopied}.
    /// @param reason CRLReason of RFC 5280, section 5.3.1.
    /// @param entries 36 bytes each: the word in 4 bytes, the mask in 32 (as in the other two events; half the gas of
    /// two arrays).
    event Revoked(bytes32 indexed digest, uint8 indexed reason, bytes entries);
    /// @notice The registrar holds these devices of one of its batches. A `fleetId` of zero marks holds copied from the
    /// predecessor.
    event Held(uint64 indexed fleetId, address indexed registrar, bytes entries);
    /// @notice The registrar released these devices of one of its batches.
    event Released(uint64 indexed fleetId, address indexed registrar, bytes entries);
    /// @notice A newer head was posted.
    event HeadPosted(uint64 indexed number, Head head, BLS12381.G2Point signature);
    /// @notice A newer checkpoint was posted.
    event CheckpointPosted(uint64 indexed number, Checkpoint checkpoint, BLS12381.G2Point signature);

    /// @notice There are `words` words and `masks` masks: give equal numbers, and at least one of each.
    error InvalidEntries(uint256 words, uint256 masks);
    /// @notice A transaction can have at most `most` words, not `words`: sign and send them in parts.
    error TooManyEntries(uint256 words, uint256 most);
    /// @notice Words must be strictly increasing, and `word` is not.
    error WordsNotIncreasing(uint32 word);
    /// @notice The mask of `word` is zero.
    error EmptyMask(uint32 word);
    /// @notice `word` has a bit of a device that is not registered: indexes are below `next`.
    error IndexNotAllocated(uint32 word, uint64 next);
    /// @notice `word` has a bit of a device outside [base, base + count).
    error OutsideBatch(uint32 word, uint64 base, uint64 count);
    /// @notice A final revocation cannot have the reason `reason`: give 0, 1, 3, 4, 5, 9 or 10.
    error InvalidReason(uint8 reason);
    /// @notice Only the registrar, `registrar`, may call this, not `caller`.
    error NotRegistrar(address caller, address registrar);
    /// @notice Number `number` is not newer than `last`, that of the last head or checkpoint.
    error NotNewer(uint64 number, uint64 last);
    /// @notice The head or checkpoint of tick `number` cannot be posted before `comes`.
    error TickAhead(uint64 number, uint256 comes);

    /// @notice Revokes devices permanently, authorised by the swarm's single-use Revocation statement. Anyone may
    /// submit it. Devices that are already revoked are not affected.
    /// @param words Word indexes, strictly increasing; at most 512.
    /// @param masks For each word, the bitmap of devices to revoke; never zero.
    function revoke(
        uint32[] calldata words,
        uint256[] calldata masks,
        uint8 reason,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Copies the revocations and holds in `count` words of the predecessor, starting at `first`. Calling it
    /// again before the move copies later additions. Each hold is copied only once.
    function adopt(uint32 first, uint32 count) external;

    /// @notice Confirms, after the move, revocations and holds that the last {adopt} missed ({ILateAdoption}). Only
    /// members in office may call it. Each hold is copied only once, so a release here is not undone.
    function adoptLate(LateWord[] calldata changes) external;

    /// @notice Revokes the next `count` words of {uncopied}. These devices may have certificates, and no registrar here
    /// that could revoke them. Anyone may call it, before and after the move; the move itself revokes 64 words.
    function revokeUncopied(uint32 count) external;

    /// @notice Holds devices of one batch. Only the registrar of its fleet may call it, even after its grant has
    /// expired.
    function hold(IFleetRegistry.Batch calldata batch, uint32[] calldata words, uint256[] calldata masks) external;

    /// @notice Releases devices of one batch from hold. Final revocations stay. Only the registrar of its fleet may
    /// call it.
    function release(IFleetRegistry.Batch calldata batch, uint32[] calldata words, uint256[] calldata masks) external;

    /// @notice Posts a head by the swarm's DrlHead statement. It must be newer than the last, and its tick must have
    /// come. Anyone may submit it.
    function postHead(Head calldata head, BLS12381.G2Point calldata signature) external;

    /// @notice Posts a checkpoint by the swarm's Checkpoint statement. It must be newer than the last, and its tick
    /// must have come. Anyone may submit it.
    function postCheckpoint(Checkpoint calldata checkpoint, BLS12381.G2Point calldata signature) external;

    /// @notice The registry of devices and their registrars.
    function fleets() external view returns (IFleetRegistry);
    /// @notice Bitmap of the permanently revoked devices in a word.
    function revoked(uint32 word) external view returns (uint256);
    /// @notice Bitmap of the devices in a word that are on hold.
    function held(uint32 word) external view returns (uint256);
    /// @notice Holds of a word that were copied from the predecessor, including those that were released since.
    function adoptedHolds(uint32 word) external view returns (uint256);
    /// @notice Indexes [next, end) were allocated at the predecessor between the start of copying and the move, and are
    /// not revoked yet.
    function uncopied() external view returns (uint64 next, uint64 end);
    /// @notice The word that heads commit to: revoked | held.
    function effective(uint32 word) external view returns (uint256);
    /// @notice {effective} of words [first, first + count).
    function effectiveRange(uint32 first, uint32 count) external view returns (uint256[] memory);
    /// @notice Whether device `index` is revoked or held.
    function isRevoked(uint64 index) external view returns (bool);
    /// @notice Number of the newest head; 0 if there is none.
    function headNumber() external view returns (uint64);
    /// @notice The newest posted head; all zero before the first.
    function latestHead() external view returns (Head memory);
    /// @notice The newest posted checkpoint; all zero before the first.
    function latestCheckpoint() external view returns (Checkpoint memory);
}
