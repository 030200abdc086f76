// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {CAIP10} from "@openzeppelin/contracts/utils/CAIP10.sol";
import {P256} from "@openzeppelin/contracts/utils/cryptography/P256.sol";

import {IGroupKeys} from "../interfaces/IGroupKeys.sol";
import {IMeshContract} from "../interfaces/IMeshContract.sol";
import {IRevocationList} from "../interfaces/IRevocationList.sol";
import {ITrustAnchor} from "../interfaces/ITrustAnchor.sol";
import {BLS12381} from "./BLS12381.sol";
import {P256Signature} from "./P256Signature.sol";
import {Statements} from "./Statements.sol";
import {Successors} from "./Successors.sol";

/// @title Verifies certificates and signed messages of devices, for contracts of applications
/// (docs/devices/applications.md)
/// @notice `certificateArgument` and `messageArgument` of `swarmkeep/contracts` make the arguments. The certificate
/// must have the swarm's BLS signature and a P-256 key: chains have precompiles for these, and none for Ed25519. The
/// calling contract has to refuse replays.
/// @dev The signed bytes are rebuilt from the fields in deterministic CBOR, so no parser is needed. All functions are
/// internal: there is nothing to deploy or link.
library DeviceMessages {
    /// @notice A compact certificate (docs/protocol/certificates.md, section 2.1).
    /// @param device Index of the device in the mesh.
    /// @param x First coordinate of the device's P-256 key.
    /// @param y Second coordinate.
    /// @param signature The swarm's signature.
    struct Certificate {
        uint64 notBefore;
        uint64 expires;
        bytes16 serial;
        bytes32 x;
        bytes32 y;
        string scope;
        uint64 generation;
        uint64 device;
        uint8 deviceClass;
        BLS12381.G2Point signature;
    }

    /// @notice A signed message (docs/protocol/certificates.md, section 2.5), without its audience, which is the
    /// calling contract.
    /// @param signedAt Unix time by the device's clock.
    /// @param id Chosen by the device; with its index, it identifies the message.
    /// @param r First half of the device's ES256 signature.
    /// @param s Second half, at most N / 2.
    struct Message {
        Certificate certificate;
        uint64 signedAt;
        bytes16 id;
        bytes content;
        bytes32 r;
        bytes32 s;
    }

    /// @dev Maximum difference between two correct clocks, in seconds.
    uint256 private constant CLOCK_SKEW = 60;

    /// @dev Bytes of `geo:` and of `grp:`.
    uint256 private constant SCOPE_PREFIX_LENGTH = 4;

    /// @dev Major types of CBOR (RFC 8949, section 3.1).
    uint8 private constant UNSIGNED = 0x00;
    uint8 private constant BYTES = 0x40;
    uint8 private constant TEXT = 0x60;

    /// @notice The certificate is for the scope `found`, and this contract requires `required`.
    error CertificateOutOfScope(string found, string required);
    /// @notice The certificate is valid from `notBefore` until `expires`: the device has to renew it, and sign again.
    error CertificateNotInForce(uint64 notBefore, uint64 expires);
    /// @notice The certificate is of generation `found`, and the group keys of `current`: the device has to renew it.
    error CertificateOfOtherKeys(uint64 found, uint64 current);
    /// @notice The mesh has moved to the trust anchor `successor`: confirm that with its operators, and use that
    /// anchor.
    error AnchorSuperseded(address successor);
    /// @notice The group keys are declared stolen, or the mesh is dissolved. After a recovery the device has to renew
    /// its certificate.
    error GroupKeysDisabled();
    /// @notice The swarm of this mesh did not sign this certificate for device `device`.
    error DeviceNotCertified(uint64 device);
    /// @notice Device `device` is revoked, or held by its registrar.
    error DeviceRevoked(uint64 device);
    /// @notice The message's time `signedAt` is in the future, or outside the validity of its certificate: correct the
    /// device's clock.
    error MessageTimeInvalid(uint64 signedAt);
    /// @notice Device `device` did not sign this message for the audience `audience`.
    error MessageNotSigned(uint64 device, string audience);

    /// @notice Reverts unless a device signed `message` for this contract on this chain, and {verifyCertificate}
    /// accepts its certificate. Validity and revocation are those of this block, whatever time the message names.
    /// @param anchor The trust anchor of the mesh's contracts in use. No other one is trusted.
    /// @param scope The scope that the certificate must have, exactly.
    /// @return device Index of the signer.
    function verify(
        ITrustAnchor anchor,
        string memory scope,
        Message calldata message
    ) internal view returns (uint64 device) {
        _requireEqual(message.certificate.scope, scope);
        return _verifyMessage(anchor, message);
    }

    /// @notice Like {verify}, but also accepts a scope below `scope`: a deeper group, or a smaller area.
    /// @return device Index of the signer.
    function verifyWithin(
        ITrustAnchor anchor,
        string memory scope,
        Message calldata message
    ) internal view returns (uint64 device) {
        _requireWithin(message.certificate.scope, scope);
        return _verifyMessage(anchor, message);
    }

    /// @notice Reverts unless the group keys in office signed `certificate`, it is valid now and has this scope, and
    /// its device is neither revoked nor held by its registrar. Certificates are public: this authenticates no sender.
    /// @param anchor The trust anchor of the mesh's contracts in use. No other one is trusted.
    function verifyCertificate(
        ITrustAnchor anchor,
        string memory scope,
        Certificate calldata certificate
    ) internal view {
        _requireEqual(certificate.scope, scope);
        _verifyCertificate(anchor, certificate);
    }

    /// @notice Like {verifyCertificate}, but also accepts a scope below `scope`: a deeper group, or a smaller area.
    function verifyCertificateWithin(
        ITrustAnchor anchor,
        string memory scope,
        Certificate calldata certificate
    ) internal view {
        _requireWithin(certificate.scope, scope);
        _verifyCertificate(anchor, certificate);
    }

    /// @notice The audience of messages for this contract (CAIP-10): `eip155:`, the chain id, `:`, and the address with
    /// the checksum of EIP-55.
    function audience() internal view returns (string memory) {
        return CAIP10.local(address(this));
    }

    function _requireEqual(string calldata found, string memory required) private pure {
        if (keccak256(bytes(found)) != keccak256(bytes(required))) revert CertificateOutOfScope(found, required);
    }

    /// @dev The rule of `Scope.contains`, which takes only calldata. The swarm signs only valid scopes, so of all invalid
    /// values of `required` only a bare `geo:` or `grp:`, or its beginning, could match.
    function _requireWithin(string calldata found, string memory required) private pure {
        bytes calldata text = bytes(found);
        uint256 length = bytes(required).length;
        bool isWithin =
            length > SCOPE_PREFIX_LENGTH &&
                length <= text.length &&
                keccak256(text[:length]) == keccak256(bytes(required)) &&
                (length == text.length || bytes4(text) == "geo:" || text[length] == "/");
        if (!isWithin) revert CertificateOutOfScope(found, required);
    }

    function _verifyMessage(ITrustAnchor anchor, Message calldata message) private view returns (uint64 device) {
        Certificate calldata certificate = message.certificate;
        device = certificate.device;
        bytes32 domain = _verifyCertificate(anchor, certificate);

        uint256 signedAt = message.signedAt;
        bool isInValidity = signedAt + CLOCK_SKEW >= certificate.notBefore && signedAt < certificate.expires;
        if (!isInValidity || signedAt > block.timestamp + CLOCK_SKEW) revert MessageTimeInvalid(message.signedAt);

        string memory own = audience();
        bytes32 hash = sha256(_toSign(_messageHeader(message, own), domain, message.content));
        if (!P256Signature.verifyHash(hash, message.r, message.s, certificate.x, certificate.y)) {
            revert MessageNotSigned(device, own);
        }
    }

    /// @return domain The external_aad of the mesh's signed objects.
    function _verifyCertificate(
        ITrustAnchor anchor,
        Certificate calldata certificate
    ) private view returns (bytes32 domain) {
        if (block.timestamp < certificate.notBefore || block.timestamp >= certificate.expires) {
            revert CertificateNotInForce(certificate.notBefore, certificate.expires);
        }
        // The certificate covers only the parity of y, so check that (x, y) is on the curve.
        if (!P256.isValidPublicKey(certificate.x, certificate.y)) revert DeviceNotCertified(certificate.device);
        _requireInUse(anchor);
        if (IRevocationList(anchor.revocations()).isRevoked(certificate.device)) {
            revert DeviceRevoked(certificate.device);
        }
        domain = IMeshContract(address(anchor)).domainSeparator();
        // {1: -65601, 16: 65000}
        bytes memory signed = _toSign(hex"a2013a000100401019fde8", domain, _claims(certificate));
        _requireSwarmSignature(IGroupKeys(anchor.groupKeys()), signed, certificate);
    }

    function _requireSwarmSignature(
        IGroupKeys keys,
        bytes memory signed,
        Certificate calldata certificate
    ) private view {
        // The call fails, and so gives zero, before release 5.
        if (Successors.word(address(keys), IGroupKeys.areKeysDisabled.selector) != 0) revert GroupKeysDisabled();
        if (BLS12381.verify(keys.blsKey(), signed, bytes(Statements.DST_SIGNATURE), certificate.signature)) return;
        uint64 current = keys.generation();
        if (certificate.generation != current) revert CertificateOfOtherKeys(certificate.generation, current);
        revert DeviceNotCertified(certificate.device);
    }

    /// @dev Reverts if the mesh has moved away from `anchor` (docs/protocol/ledger.md, section 1.9), whose revocation
    /// list is then stale. The successor is not followed, because before release 4 a thief of the group keys could have
    /// named it. `hasMovedOn` is not used, because release 1 does not implement it.
    function _requireInUse(ITrustAnchor anchor) private view {
        ITrustAnchor.Successor memory next = anchor.successor();
        if (next.chainId != block.chainid || next.meshId != anchor.meshId()) return;
        bool follows = Successors.word(next.anchor, ITrustAnchor.predecessor.selector) == uint160(address(anchor));
        if (follows && Successors.claimsOffice(next.anchor)) revert AnchorSuperseded(next.anchor);
    }

    /// @dev ["Signature1", header, domain, payload] (RFC 9052, section 4.4).
    function _toSign(bytes memory header, bytes32 domain, bytes memory payload) private pure returns (bytes memory) {
        return
            bytes.concat(hex"846a", "Signature1", _string(BYTES, header), hex"5820", domain, _string(BYTES, payload));
    }

    /// @dev {1: -7, 4: serial, 15: {3: audience, 6: signedAt, 7: id}, 16: 65070}
    function _messageHeader(Message calldata message, string memory own) private pure returns (bytes memory) {
        bytes memory claims = bytes.concat(
            hex"a303",
            _string(TEXT, bytes(own)),
            hex"06",
            _head(UNSIGNED, message.signedAt),
            hex"0750",
            message.id
        );
        return bytes.concat(hex"a401260450", message.certificate.serial, hex"0f", claims, hex"1019fe2e");
    }

    /// @dev {4: expires, 5: notBefore, 7: serial, 8: {1: key}, 9: scope, -65537: [generation, device, class]}
    function _claims(Certificate calldata certificate) private pure returns (bytes memory claims) {
        claims = bytes.concat(
            hex"a604",
            _head(UNSIGNED, certificate.expires),
            hex"05",
            _head(UNSIGNED, certificate.notBefore),
            hex"0750",
            certificate.serial
        );
        // {1: 2, -1: 1, -2: x, -3: whether y is odd}.
        bytes1 isOdd = uint256(certificate.y) % 2 == 0 ? bytes1(0xf4) : bytes1(0xf5);
        claims = bytes.concat(claims, hex"08a101a401022001215820", certificate.x, hex"22", isOdd);
        claims = bytes.concat(claims, hex"09", _string(TEXT, bytes(certificate.scope)));
        claims = bytes.concat(
            claims,
            hex"3a0001000083",
            _head(UNSIGNED, certificate.generation),
            _head(UNSIGNED, certificate.device),
            _head(UNSIGNED, certificate.deviceClass)
        );
    }

    function _string(uint8 kind, bytes memory value) private pure returns (bytes memory) {
        return bytes.concat(_head(kind, value.length), value);
    }

    /// @dev A number below 2^64, or the length of a string, in its shortest form (RFC 8949, section 3).
    function _head(uint8 kind, uint256 value) private pure returns (bytes memory) {
        if (value < 24) return abi.encodePacked(kind | uint8(value));
        if (value <= type(uint8).max) return abi.encodePacked(kind | 24, uint8(value));
        if (value <= type(uint16).max) return abi.encodePacked(kind | 25, uint16(value));
        if (value <= type(uint32).max) return abi.encodePacked(kind | 26, uint32(value));
        return abi.encodePacked(kind | 27, uint64(value));
    }
}
