package org.raftbroker.cli.security;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.util.IPAddress;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Creates and renews certificates. Needs no running node. */
@Command(
    name = "certs",
    description = {
      "Creates certificates for nodes, clients and proxies, and the two certificate"
          + " authorities (CAs) that sign them.",
      "Run it again with the same directory to add or renew certificates. Nodes"
          + " reload the files within a second."
    })
public final class CertsCommand implements Runnable {
  private static final String ALL_NODES = "nodes/*";

  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "DIR", description = "Output directory. Keep DIR/authorities secret.")
  Path directory;

  @Option(
      names = "--cluster",
      required = true,
      paramLabel = "NAME",
      description = "The cluster.name of the nodes.")
  String cluster;

  @Option(
      names = "--node",
      paramLabel = "ID[=HOST,...]",
      description =
          "Create a node certificate, valid for localhost and the given host names or"
              + " addresses.")
  List<String> nodes = new ArrayList<>();

  @Option(
      names = "--all-nodes",
      paramLabel = "HOST[,HOST...]",
      description =
          "Create one certificate for all nodes in DIR/all-nodes, for example for"
              + " Kubernetes. A host may start with '*.'.")
  @Nullable String hostsOfAllNodes;

  @Option(
      names = "--client",
      paramLabel = "NAME",
      description = "Create a client certificate for the principal cert:NAME.")
  List<String> clients = new ArrayList<>();

  @Option(
      names = "--proxy",
      paramLabel = "NAME[=HOST,...]",
      description =
          "Create a certificate for a proxy, such as Envoy, that may forward client certificates.")
  List<String> proxies = new ArrayList<>();

  @Option(
      names = "--valid",
      paramLabel = "DURATION",
      defaultValue = "365d",
      description = "Certificate validity period. Default: 365d.")
  Duration valid;

  @Override
  public void run() {
    String hosts = "[A-Za-z0-9*.:-]+(,[A-Za-z0-9*.:-]+)*";
    String server = "[A-Za-z0-9-]{1,64}(=" + hosts + ")?";
    require("--cluster", List.of(cluster), "[a-z0-9-]{1,64}", "orders");
    require("--node", nodes, server, "n1=n1.example.org,10.0.0.1");
    require("--proxy", proxies, server, "envoy=broker.example.org");
    require("--client", clients, "[A-Za-z0-9-]{1,64}", "billing");
    if (hostsOfAllNodes != null) {
      require("--all-nodes", List.of(hostsOfAllNodes), hosts, "*.broker-peers,broker");
    } else if (nodes.isEmpty() && clients.isEmpty() && proxies.isEmpty()) {
      throw Failure.usage("specify at least one --node, --all-nodes, --client or --proxy");
    }
    if (valid.isZero() || valid.toDays() > 3650) {
      throw Failure.usage("--valid must be between 1s and 3650d");
    }
    try {
      write();
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw Failure.usage(
          ("cannot create certificates in %s (%s); it must be writable, and its CA files"
                  + " must be complete")
              .formatted(directory, e.getMessage()));
    }
  }

  private static void require(String option, List<String> values, String form, String example) {
    for (String value : values) {
      if (!value.matches(form)) {
        throw Failure.usage(
            "%s '%s' must consist of letters, digits and '-', as in %s"
                .formatted(option, value, example));
      }
    }
  }

  private void write() throws IOException, GeneralSecurityException {
    if (!Files.exists(directory.resolve("authorities"))) {
      parent.terminal.note(
          ("creating NEW certificate authorities in %s; to renew the certificates of a"
                  + " running cluster, use its directory instead")
              .formatted(directory.resolve("authorities")));
    }
    CertificateAuthority ofNodes =
        CertificateAuthority.open(directory.resolve("authorities"), "nodes");
    CertificateAuthority ofClients =
        CertificateAuthority.open(directory.resolve("authorities"), "clients");
    ofNodes.copyTo(directory.resolve("ca.crt"));
    for (String node : nodes) {
      writeServer("nodes/" + node, ofNodes, ofClients);
    }
    if (hostsOfAllNodes != null) {
      writeServer(ALL_NODES + "=" + hostsOfAllNodes, ofNodes, ofClients);
    }
    for (String proxy : proxies) {
      writeServer("proxies/" + proxy, ofNodes, ofClients);
    }
    for (String client : clients) {
      Path own = directory.resolve("clients").resolve(client);
      ofNodes.copyTo(own.resolve("ca.crt"));
      ofClients.issue(
          own,
          List.of(new GeneralName(GeneralName.dNSName, client)),
          valid,
          KeyPurposeId.id_kp_clientAuth);
      report(own);
    }
  }

  private void writeServer(
      String nameAndHosts, CertificateAuthority ofNodes, CertificateAuthority ofClients)
      throws IOException, GeneralSecurityException {
    List<String> parts = List.of((nameAndHosts + ",localhost,127.0.0.1,::1").split("[=,]", -1));
    List<GeneralName> names = new ArrayList<>();
    names.add(
        new GeneralName(
            GeneralName.uniformResourceIdentifier, "raftbroker://" + cluster + "/" + parts.get(0)));
    for (String host : parts.subList(1, parts.size())) {
      names.add(
          new GeneralName(
              IPAddress.isValid(host) ? GeneralName.iPAddress : GeneralName.dNSName, host));
    }
    Path own = directory.resolve(parts.get(0).equals(ALL_NODES) ? "all-nodes" : parts.get(0));
    ofNodes.copyTo(own.resolve("ca.crt"));
    ofClients.copyTo(own.resolve("clients.crt"));
    ofNodes.issue(own, names, valid, KeyPurposeId.id_kp_serverAuth, KeyPurposeId.id_kp_clientAuth);
    report(own);
  }

  private void report(Path written) {
    parent.print(written.toString(), Json.object("directory", written.toString()));
  }
}
