"""Delayed, rescheduled, cancelled and recurring jobs. Arguments: the addresses of the nodes."""

import sys

from raftbroker import BlockingClient, GroupSettings, RetentionPolicy

DAY_SECONDS = 86400
REPORT_INTERVAL_SECONDS = 2
REPORT_RUNS = 3


def schedule_jobs(broker: BlockingClient) -> None:
    # Each job has its own subject, so it blocks no other job and can be cancelled with a purge.
    broker.publish("timers.reminder.ada", "your trial ends soon", deliver_after_seconds=DAY_SECONDS)
    broker.publish("timers.reminder.bob", "your trial ends soon", deliver_after_seconds=DAY_SECONDS)

    broker.subjects.purge("timers.reminder.bob")

    # To reschedule, publish before purging the earlier messages. A crash in between then cannot lose the job.
    new_id = broker.publish("timers.reminder.ada", "your trial ends today", deliver_after_seconds=1)
    broker.subjects.purge("timers.reminder.ada", up_to_id=new_id - 1)

    first_id = broker.publish("timers.report", "1", deliver_after_seconds=REPORT_INTERVAL_SECONDS)
    if first_id > 1:  # replaces the schedule of an interrupted run
        broker.subjects.purge("timers.report", up_to_id=first_id - 1)


def run_jobs(broker: BlockingClient) -> None:
    for job in broker.consume("timers"):
        with job:  # acknowledges the job, or retries it after an exception
            print(f"{job.subject}: {job.body.decode()}")
            if job.subject == "timers.report":
                run = int(job.body)
                if run == REPORT_RUNS:
                    return
                # A recurring job schedules its next run. The key prevents a redelivery from scheduling it twice.
                broker.publish(
                    job.subject,
                    str(run + 1),
                    deliver_after_seconds=REPORT_INTERVAL_SECONDS,
                    idempotency_key=f"after-{job.id}",
                )


def main() -> None:
    with BlockingClient(sys.argv[1:] or ["127.0.0.1:9091"]) as broker:
        broker.groups.create("timers", GroupSettings(subjects=["timers.>"]))
        policy = RetentionPolicy(subjects="timers.>", remove_settled=True, forget_after_seconds=DAY_SECONDS)
        broker.retention.set(policy)
        schedule_jobs(broker)
        run_jobs(broker)
        print(f"jobs left: {broker.groups.describe('timers').backlog}")


if __name__ == "__main__":
    main()
