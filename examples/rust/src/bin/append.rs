//! Usage: append SUBJECT
//! Adds each input line, a number, to the balance in the subject's last message, and prints the sum.

use anyhow::Context;
use raftbroker_examples::Broker;
use raftbroker_examples::api::{FetchRequest, PublishRequest};
use tonic_types::StatusExt;

async fn last_id_and_balance(broker: &mut Broker, subject: &str) -> anyhow::Result<(i64, i64)> {
    let request = FetchRequest {
        subject: subject.into(),
        last: true,
        ..Default::default()
    };
    match broker
        .call(async |mut client| client.fetch(request.clone()).await)
        .await
    {
        Ok(last) => Ok((last.id, String::from_utf8(last.body)?.parse()?)),
        Err(error) => {
            let info = error.get_details_error_info();
            let last_id = info.and_then(|mut info| info.metadata.remove("lastId"));
            Ok((last_id.ok_or(error)?.parse()?, 0))
        }
    }
}

fn is_conflict(error: &tonic::Status) -> bool {
    error
        .get_details_error_info()
        .is_some_and(|info| info.reason == "UNEXPECTED_LAST_ID")
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut broker = Broker::connect()?;
    let subject = std::env::args().nth(1).context("usage: append SUBJECT")?;
    for line in std::io::stdin().lines() {
        let amount: i64 = line?.parse()?;
        let balance = loop {
            let (last_id, balance) = last_id_and_balance(&mut broker, &subject).await?;
            let request = PublishRequest {
                subject: subject.clone(),
                body: (balance + amount).to_string().into(),
                expected_last_id: Some(last_id),
                idempotency_key: uuid::Uuid::new_v4().to_string(),
                ..Default::default()
            };
            match broker
                .call(async |mut client| client.publish(request.clone()).await)
                .await
            {
                Ok(_) => break balance + amount,
                Err(error) if is_conflict(&error) => {} // another writer was first, and nothing was stored
                Err(error) => return Err(error.into()),
            }
        };
        println!("{balance}");
    }
    Ok(())
}
