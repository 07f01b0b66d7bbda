"""A fake billing provider that ignores idempotency keys: each call creates a credit."""


def create_credit(key: str, account: str, amount: str) -> dict[str, str]:
    with open("credits.log", "a") as log:
        log.write(f"{amount} to {account}, key {key}\n")
    return {"id": "cr_" + key[:8], "status": "succeeded"}
