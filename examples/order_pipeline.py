"""A two-stage order pipeline with retries and dead letters. Arguments: the addresses of the nodes."""

import asyncio
import sys

from raftbroker import Client, Delivery, GroupSettings, RetentionPolicy

# The simulated payment provider times out once for order 2, and declines the card of order 3.
timeouts = {"2"}
declined_cards = {"3"}


class CardDeclinedError(Exception):
    """A permanent failure, which no retry can fix."""


async def charge(order: str) -> None:
    """Delivery is at least once, so pass the order ID to a real provider as its idempotency key."""
    if order in timeouts:
        timeouts.remove(order)
        raise TimeoutError("the payment provider did not respond")
    if order in declined_cards:
        raise CardDeclinedError


async def take_payment(broker: Client, message: Delivery) -> None:
    """Returning acknowledges the message. An uncaught exception also causes a retry."""
    order = message.body.decode()
    try:
        await charge(order)
    except TimeoutError as error:
        print(f"order {order}: attempt {message.attempt} failed: {error}")
        message.retry(str(error))
    except CardDeclinedError:
        message.dead_letter("card declined")
    else:
        print(f"order {order}: paid")
        # If the worker crashes before it acknowledges, the key prevents a second shipment.
        await broker.publish(f"shop.paid.{order}", order, idempotency_key=f"paid-{message.id}")


async def ship(message: Delivery) -> None:
    print(f"order {message.body.decode()}: shipped")


async def wait_until_idle(broker: Client) -> None:
    """Keeps the output in a fixed order. A real application lets orders overlap."""
    for group in ("shop-payments", "shop-shipping"):
        while (await broker.groups.describe(group)).backlog:
            await asyncio.sleep(0.1)


async def main() -> None:
    async with asyncio.TaskGroup() as workers, Client(sys.argv[1:] or ["127.0.0.1:9091"]) as broker:
        await broker.groups.create("shop-payments", GroupSettings(subjects=["shop.placed.*"], max_attempts=5))
        await broker.groups.create("shop-shipping", GroupSettings(subjects=["shop.paid.*"]))
        await broker.retention.set(RetentionPolicy(subjects="shop.>", remove_settled=True, forget_after_seconds=86400))
        # Closing the client stops the workers.
        workers.create_task(broker.consume("shop-payments", lambda m: take_payment(broker, m), concurrency=8))
        workers.create_task(broker.consume("shop-shipping", ship, concurrency=8))

        for order in ("1", "2", "3"):
            # With one subject per order, a failing order does not block other orders.
            await broker.publish(f"shop.placed.{order}", order)
            await wait_until_idle(broker)

        declined_cards.clear()  # the customer has entered a new card
        async for letter in broker.groups.dead_letters("shop-payments"):
            print(f"resending dead letter {letter.subject} ({letter.reason})")
            await broker.groups.resend_dead_letter("shop-payments", letter.subject, letter.id)
        await wait_until_idle(broker)


if __name__ == "__main__":
    asyncio.run(main())
