// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IKeyCeremony} from "../interfaces/IKeyCeremony.sol";
import {BLS12381} from "./BLS12381.sol";
import {G1Terms} from "./G1Terms.sol";
import {KeccakMerkle} from "./KeccakMerkle.sol";

/// @title Dealings: their format, their proof, and their record on the ledger
/// @notice Format: E.x 48 | E.y 48 | c 32 | s_E 32 | t * 48 G1 commitments | t * 32 Ed25519 commitments | n * 64 sealed
/// shares.
/// Dealings for new keys have C_0.y 48 | s_0 32 after s_E.
///
/// The proof (Schnorr 1991) shows knowledge of e and, for new keys, of f(0), under one challenge that is bound to mesh,
/// contract, ceremony, attempt and dealer. So nobody can copy another dealer's E and have honest receivers open that
/// dealer's shares, or choose C_0 after seeing those of others. In a resharing C_0 cannot be chosen: it is a
/// verification key of the committee in office, which {dealsVerifiedShare} checks.
library Dealing {
    using BLS12381 for BLS12381.G1Point;
    using G1Terms for G1Terms.Terms;

    /// @notice The tag of docs/protocol/committee.md, section 1.2; same as `TAG.dealingProof` in
    /// `src/base/statements/tags.ts`.
    string internal constant TAG = "swarmkeep/dealing-proof/v1";

    /// @notice The order of G1's subgroup.
    uint256 internal constant R = 0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001;

    uint256 internal constant G1_SIZE = 48;
    uint256 internal constant ED_SIZE = 32;
    uint256 internal constant SEALED_SIZE = 64;

    // Offsets of the parts.
    uint256 private constant CHALLENGE = 96;
    uint256 private constant EPHEMERAL_RESPONSE = 128;
    /// @dev Offset of the commitments; in dealings for new keys, of C_0.y.
    uint256 private constant PROOF_END = 160;
    uint256 private constant CONSTANT_RESPONSE = 208;
    uint256 private constant CONSTANT_PROOF_END = 240;

    /// @notice Hashes of the parts, which later openings refer to.
    struct Digest {
        bytes32 ephemeralHash;
        bytes32 g1Hash;
        bytes32 edHash;
        bytes32 sealedRoot;
    }

    /// @notice Checks everything that a dealing must satisfy before it is accepted, and reverts if a check fails.
    /// Shares and the other commitments are judged only after a complaint.
    /// @param meshId Mesh that the proof is for.
    /// @param place Contract, ceremony, attempt and dealer, packed.
    /// @param isResharing Whether the dealing is of an existing share, and not for new keys.
    function check(
        bytes calldata dealing,
        bytes32 meshId,
        bytes memory place,
        uint256 threshold,
        uint256 seats,
        bool isResharing
    ) internal view returns (Digest memory digest) {
        uint256 commitments = isResharing ? PROOF_END : CONSTANT_PROOF_END;
        uint256 edCommitments = commitments + threshold * G1_SIZE;
        uint256 sealedShares = edCommitments + threshold * ED_SIZE;
        uint256 end = sealedShares + seats * SEALED_SIZE;
        if (dealing.length != end) revert IKeyCeremony.InvalidLength(dealing.length, end);

        digest.ephemeralHash = _checkProof(dealing, meshId, place, isResharing);
        digest.g1Hash = keccak256(dealing[commitments:edCommitments]);
        digest.edHash = keccak256(dealing[edCommitments:sealedShares]);
        digest.sealedRoot = KeccakMerkle.rootOf(dealing[sealedShares:], SEALED_SIZE, seats);
    }

    /// @notice Whether both C_0 are the verification keys of seat `dealer` under `verificationRoot`, so that the dealer
    /// deals its own shares (resharing).
    /// @param dealing A dealing of a resharing, whose length {check} has verified.
    /// @param dealers Number of seats of the old committee.
    function dealsVerifiedShare(
        bytes calldata dealing,
        uint256 threshold,
        uint256 dealer,
        uint256 dealers,
        bytes32[] calldata path,
        bytes32 verificationRoot
    ) internal pure returns (bool) {
        uint256 edCommitments = PROOF_END + threshold * G1_SIZE;
        bytes32 leaf = keccak256(
            abi.encodePacked(
                uint8(0),
                uint8(dealer),
                dealing[PROOF_END:PROOF_END + G1_SIZE],
                dealing[edCommitments:edCommitments + ED_SIZE]
            )
        );
        return KeccakMerkle.rootFromPath(leaf, dealer, dealers, path) == verificationRoot;
    }

    /// @notice The record of a dealing, stored for its one-time key: a hash of where the key was used, and of the
    /// parts.
    function record(
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        bytes32 g1Hash,
        bytes32 edHash,
        bytes32 sealedRoot
    ) internal pure returns (bytes32) {
        bytes32 parts = keccak256(abi.encode(g1Hash, edHash, sealedRoot));
        return keccak256(abi.encode(ceremony, attempt, dealer, parts));
    }

    /// @notice response * base - challenge * point: the commitment of a Schnorr proof. Reverts with PrecompileRefused
    /// if a point is not in the subgroup.
    function proofCommitment(
        BLS12381.G1Point memory base,
        uint256 response,
        BLS12381.G1Point memory point,
        uint256 challenge
    ) internal view returns (BLS12381.G1Point memory) {
        G1Terms.Terms terms = G1Terms.allocate(2);
        terms.write(0, base, response);
        terms.write(1, point, R - (challenge % R));
        return terms.sum(2);
    }

    /// @dev Verifies the proof and returns the hash of E.
    function _checkProof(
        bytes calldata dealing,
        bytes32 meshId,
        bytes memory place,
        bool isResharing
    ) private view returns (bytes32 ephemeralHash) {
        BLS12381.G1Point memory ephemeral = BLS12381.decodeUncompressed(dealing[:CHALLENGE]);
        uint256 challenge = _wordAt(dealing, CHALLENGE);
        BLS12381.G1Point memory announced = _announced(ephemeral, _wordAt(dealing, EPHEMERAL_RESPONSE), challenge);
        bytes memory points;
        if (isResharing) {
            points = abi.encode(ephemeral, announced);
        } else {
            BLS12381.G1Point memory constant_ = _constantOf(dealing);
            points = abi.encode(
                ephemeral,
                constant_,
                announced,
                _announced(constant_, _wordAt(dealing, CONSTANT_RESPONSE), challenge)
            );
        }
        if (uint256(keccak256(abi.encodePacked(TAG, meshId, place, points))) % R != challenge) {
            revert IKeyCeremony.InvalidDealingProof();
        }
        return keccak256(abi.encode(ephemeral));
    }

    /// @dev The commitment of the proof for `point`, which must not be infinity.
    function _announced(
        BLS12381.G1Point memory point,
        uint256 response,
        uint256 challenge
    ) private view returns (BLS12381.G1Point memory) {
        // Reject non-canonical values, so that every client can parse each dealing that the ledger accepts.
        if (point.isInfinity() || response >= R) revert IKeyCeremony.InvalidDealingProof();
        return proofCommitment(BLS12381.generator(), response, point, challenge);
    }

    /// @dev C_0 of new keys: x from the first commitment, y from its own field.
    function _constantOf(bytes calldata dealing) private pure returns (BLS12381.G1Point memory constant_) {
        constant_ = BLS12381.G1Point({
            // Mask out the three flag bits, which the comparison below checks.
            xHi: uint128(_wordAt(dealing, CONSTANT_PROOF_END) >> 128) & (type(uint128).max >> 3),
            xLo: _wordAt(dealing, CONSTANT_PROOF_END + 16),
            yHi: uint128(_wordAt(dealing, PROOF_END) >> 128),
            yLo: _wordAt(dealing, PROOF_END + 16)
        });
        if (!constant_.matchesCompressed(dealing[CONSTANT_PROOF_END:CONSTANT_PROOF_END + G1_SIZE])) {
            revert IKeyCeremony.ConstantMismatch();
        }
    }

    function _wordAt(bytes calldata dealing, uint256 offset) private pure returns (uint256) {
        return uint256(bytes32(dealing[offset:]));
    }
}
