"""Stands for a billing provider that ignores idempotency keys: each call is a credit."""


def create_credit(key: str, account: str, amount: str) -> str:
    with open("credits.log", "a") as log:
        log.write(f"{amount} to {account}, key {key}\n")
    return "cr_" + key[:8]
