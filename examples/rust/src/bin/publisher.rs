//! Usage: publisher
//! Publishes each input line, "SUBJECT BODY", and prints its ID.

use raftbroker_examples::{Broker, api::PublishRequest};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut broker = Broker::connect()?;
    for line in std::io::stdin().lines() {
        let line = line?;
        let (subject, body) = line.split_once(' ').unwrap_or((&line, ""));
        // Every attempt has the same key, which makes the retries safe.
        let request = PublishRequest {
            subject: subject.into(),
            body: body.into(),
            idempotency_key: uuid::Uuid::new_v4().to_string(),
            ..Default::default()
        };
        let response = broker
            .call(async |mut client| client.publish(request.clone()).await)
            .await?;
        println!("{}", response.id);
    }
    Ok(())
}
