fn main() -> std::io::Result<()> {
    tonic_prost_build::configure()
        .build_server(false)
        .extern_path(".google.rpc", "::tonic_types::pb")
        .compile_protos(&["../api/raftbroker/broker.proto"], &["../api"])
}
