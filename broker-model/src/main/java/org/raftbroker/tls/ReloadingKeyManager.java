package org.raftbroker.tls;

import java.net.Socket;
import java.security.KeyStore;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;

/**
 * A key manager that presents the latest certificate. A handshake asks for the key and for the
 * chain separately, so each version has its own alias, and the previous version stays available.
 * Thread-safe.
 */
final class ReloadingKeyManager extends X509ExtendedKeyManager {
  private final Map<String, KeyStore.PrivateKeyEntry> byAlias = new ConcurrentHashMap<>();
  private final AtomicInteger newest = new AtomicInteger();

  synchronized void replace(PrivateKey key, X509Certificate[] chain) {
    int next = newest.get() + 1;
    byAlias.put(Integer.toString(next), new KeyStore.PrivateKeyEntry(key, chain));
    newest.set(next);
    byAlias.remove(Integer.toString(next - 2));
  }

  @Override
  public @Nullable PrivateKey getPrivateKey(String alias) {
    KeyStore.PrivateKeyEntry entry = byAlias.get(alias);
    return entry == null ? null : entry.getPrivateKey();
  }

  @Override
  public X509Certificate @Nullable [] getCertificateChain(String alias) {
    KeyStore.PrivateKeyEntry entry = byAlias.get(alias);
    return entry == null ? null : (X509Certificate[]) entry.getCertificateChain();
  }

  @Override
  public String[] getClientAliases(String type, Principal[] issuers) {
    return new String[] {newest.toString()};
  }

  @Override
  public String[] getServerAliases(String type, Principal[] issuers) {
    return new String[] {newest.toString()};
  }

  @Override
  public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
    return newest.toString();
  }

  @Override
  public String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
    return newest.toString();
  }

  @Override
  public String chooseEngineClientAlias(String[] types, Principal[] issuers, SSLEngine engine) {
    return newest.toString();
  }

  @Override
  public String chooseEngineServerAlias(String type, Principal[] issuers, SSLEngine engine) {
    return newest.toString();
  }
}
