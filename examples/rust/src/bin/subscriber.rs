//! Usage: subscriber SUBJECT
//! Prints the ID and body of each message, from the first one on.

use anyhow::Context;
use raftbroker_examples::Broker;
use raftbroker_examples::api::{SubscribeRequest, subscribe_request::Start};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut broker = Broker::connect()?;
    let mut request = SubscribeRequest {
        subject: std::env::args()
            .nth(1)
            .context("usage: subscriber SUBJECT")?,
        start: Some(Start::FromId(1)),
        ..Default::default()
    };
    loop {
        let mut stream = broker
            .call(async |mut client| client.subscribe(request.clone()).await)
            .await?;
        let error = loop {
            match stream.message().await {
                Ok(Some(message)) if message.id == 0 => {} // a broadcast, which is not stored
                Ok(Some(message)) => {
                    println!("{} {}", message.id, String::from_utf8_lossy(&message.body));
                    request.start = Some(Start::FromId(message.id + 1));
                }
                Ok(None) => break tonic::Status::unavailable("the stream ended"),
                Err(error) => break error,
            }
        };
        broker.fail_over(error).await?;
    }
}
