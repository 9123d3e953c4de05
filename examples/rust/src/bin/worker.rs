//! Usage: worker GROUP
//! Prints the subject and body of each message of a consumer group.

use anyhow::Context;
use raftbroker_examples::Broker;
use raftbroker_examples::api::{
    MessageResponse, PullRequest, SettleRequest, Settlement, settlement::Action,
};

fn process(message: MessageResponse) -> anyhow::Result<()> {
    println!("{} {}", message.subject, String::from_utf8(message.body)?);
    Ok(())
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut broker = Broker::connect()?;
    let group = std::env::args().nth(1).context("usage: worker GROUP")?;
    let pull = PullRequest {
        group: group.clone(),
        max_messages: 1,
        wait_millis: 20_000,
        ..Default::default()
    };
    loop {
        let pulled = broker
            .call(async |mut client| client.pull(pull.clone()).await)
            .await?;
        for leased in pulled.batches.into_iter().flat_map(|batch| batch.messages) {
            let (action, reason) = match process(leased.message.unwrap_or_default()) {
                Ok(()) => (Action::Ack, String::new()),
                Err(error) => (Action::Retry, error.to_string()),
            };
            let settlement = Settlement {
                lease: leased.lease,
                action: action.into(),
                reason,
                ..Default::default()
            };
            let settle = SettleRequest {
                group: group.clone(),
                settlements: vec![settlement],
            };
            let settled = broker
                .call(async |mut client| client.settle(settle.clone()).await)
                .await?;
            if let Some(error) = &settled.results[0].error {
                eprintln!("the message may be redelivered: {}", error.message);
            }
        }
    }
}
