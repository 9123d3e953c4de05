//! Failover for tonic, which supports neither service configs nor retries.

use std::time::Duration;
use std::{env, fs};
use tonic::metadata::AsciiMetadataValue;
use tonic::service::{Interceptor, interceptor::InterceptedService};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Request, Response, Status};
use tonic_types::StatusExt;

pub mod api {
    tonic::include_proto!("broker");
}

pub type Client = api::broker_client::BrokerClient<InterceptedService<Channel, Token>>;

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct Token(Option<AsciiMetadataValue>);

impl Interceptor for Token {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(header) = self.0.clone() {
            request.metadata_mut().insert("authorization", header);
        }
        Ok(request)
    }
}

pub struct Broker {
    /// The first node is the current one.
    nodes: Vec<Endpoint>,
    token: Token,
    channel: Channel,
}

impl Broker {
    pub fn connect() -> anyhow::Result<Self> {
        let servers = env::var("RAFTBROKER_SERVER").unwrap_or("127.0.0.1:9091".into());
        let nodes: Vec<_> = servers.split(',').map(endpoint).collect::<Result<_, _>>()?;
        let header = env::var("RAFTBROKER_TOKEN").map(|token| format!("Bearer {token}").parse());
        let token = Token(header.ok().transpose()?);
        let channel = nodes[0].connect_lazy();
        Ok(Self {
            nodes,
            token,
            channel,
        })
    }

    /// Repeats a call until it succeeds or fails permanently. The call must be idempotent.
    pub async fn call<T>(
        &mut self,
        mut attempt: impl AsyncFnMut(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        loop {
            let client = api::broker_client::BrokerClient::with_interceptor(
                self.channel.clone(),
                self.token.clone(),
            );
            match attempt(client.max_decoding_message_size(16 << 20)).await {
                Ok(response) => return Ok(response.into_inner()),
                Err(error) => self.fail_over(error).await?,
            }
        }
    }

    /// Waits and moves to the next node, or returns the error if it is permanent.
    pub async fn fail_over(&mut self, error: Status) -> Result<(), Status> {
        let retry = error.get_details_retry_info();
        let is_rejection =
            error.get_details_error_info().is_some() && error.code() != Code::Unavailable;
        if is_rejection && retry.is_none() {
            return Err(error);
        }
        eprintln!("retrying after: {error}");
        let delay = retry.and_then(|info| info.retry_delay);
        tokio::time::sleep(delay.unwrap_or(Duration::from_millis(500))).await;
        self.nodes.rotate_left(1);
        self.channel = self.nodes[0].connect_lazy();
        Ok(())
    }
}

fn endpoint(server: &str) -> anyhow::Result<Endpoint> {
    let endpoint = match env::var("RAFTBROKER_CA") {
        Ok(file) => {
            let ca = Certificate::from_pem(fs::read(file)?);
            let tls = ClientTlsConfig::new().ca_certificate(ca).timeout(TIMEOUT);
            Endpoint::new(format!("https://{server}"))?.tls_config(tls)?
        }
        Err(_) => Endpoint::new(format!("http://{server}"))?,
    };
    Ok(endpoint
        .connect_timeout(TIMEOUT)
        .http2_keep_alive_interval(TIMEOUT)
        .keep_alive_timeout(Duration::from_secs(3))
        .keep_alive_while_idle(true))
}
