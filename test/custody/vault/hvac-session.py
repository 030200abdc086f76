"""Calls the transit engine with hvac at its defaults, and prints a line of JSON for each result."""
import json

import hvac

client = hvac.Client()
transit = client.secrets.transit
AT = {"mount_point": "hvac"}
X = "eA=="


def show(call, work):
    try:
        result = work()
        result = result.get("data", result) if isinstance(result, dict) else getattr(result, "status_code", result)
    except hvac.exceptions.VaultError as error:
        result = {"raised": type(error).__name__, "errors": error.errors}
    print(json.dumps({"call": call, "result": result}))
    return result


show("authenticated", client.is_authenticated)
show("sealed", client.sys.is_sealed)
show("initialised", client.sys.is_initialized)
show("health", client.sys.read_health_status)
show("enable", lambda: client.sys.enable_secrets_engine("transit", path="hvac"))
show("no keys", lambda: transit.list_keys(**AT))
show("create", lambda: transit.create_key("e", **AT))
show("create p", lambda: transit.create_key("p", key_type="ecdsa-p256", **AT))
show("list", lambda: transit.list_keys(**AT))
old = show("encrypt", lambda: transit.encrypt_data("e", X, **AT))["ciphertext"]
show("decrypt", lambda: transit.decrypt_data("e", old, **AT))
show("batch", lambda: transit.encrypt_data("e", "", batch_input=[{"plaintext": X}], **AT))
show("datakey", lambda: transit.generate_data_key("e", "plaintext", **AT))
code = show("hmac", lambda: transit.generate_hmac("e", X, algorithm="sha2-512", **AT))["hmac"]
show("verify hmac", lambda: transit.verify_signed_data("e", X, hmac=code, hash_algorithm="sha2-512", **AT))
jws = {"marshaling_algorithm": "jws", **AT}
signature = show("sign", lambda: transit.sign_data("p", X, **jws))["signature"]
show("verify", lambda: transit.verify_signed_data("p", X, signature=signature, **jws))
show("rotate", lambda: transit.rotate_key("e", **AT))
show("rewrap", lambda: transit.rewrap_data("e", old, **AT))
show("configure", lambda: transit.update_key_configuration("e", min_decryption_version=2, **AT))
show("too old", lambda: transit.decrypt_data("e", old, **AT))
show("random", lambda: transit.generate_random_bytes(8, **AT))
show("hash", lambda: transit.hash_data(X, **AT))
show("delete", lambda: transit.delete_key("e", **AT))
