<?xml version="1.0" encoding="UTF-8"?>
<!--
  Logs one line per event to standard error, without blocking.
    BROKER_LOG_LEVEL   TRACE, DEBUG, INFO (default), WARN, ERROR or OFF, for the broker's own loggers
    BROKER_LOG_FORMAT  text (default) or json
  For anything else: -Dlogback.configurationFile=FILE.
-->
<configuration>
  <!-- Levels apply before java.util.logging builds a record, so that a silent logger costs nothing. -->
  <contextListener class="ch.qos.logback.classic.jul.LevelChangePropagator">
    <resetJUL>true</resetJUL>
  </contextListener>

  <conversionRule conversionWord="keyValues" class="org.raftbroker.server.logging.KeyValues"/>

  <variable name="format" value="${BROKER_LOG_FORMAT:-text}"/>
  <condition class="ch.qos.logback.core.boolex.PropertyEqualityCondition">
    <key>format</key>
    <value>json</value>
  </condition>
  <if>
    <then>
      <appender name="stderr" class="org.raftbroker.server.logging.StandardErrorAppender">
        <target>System.err</target>
        <encoder class="org.raftbroker.server.logging.JsonLogEncoder">
          <withSequenceNumber>false</withSequenceNumber>
          <withNanoseconds>false</withNanoseconds>
          <withContext>false</withContext>
          <withMarkers>false</withMarkers>
          <withArguments>false</withArguments>
          <withMessage>false</withMessage>
          <withFormattedMessage>true</withFormattedMessage>
        </encoder>
      </appender>
    </then>
    <else>
      <appender name="stderr" class="org.raftbroker.server.logging.StandardErrorAppender">
        <target>System.err</target>
        <encoder>
          <pattern>%d{"yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", UTC} %-5level [%thread] %logger %msg%keyValues%n%ex</pattern>
        </encoder>
      </appender>
    </else>
  </if>

  <logger name="org.raftbroker" level="${BROKER_LOG_LEVEL:-INFO}"/>
  <!-- Logs administrative calls, regardless of the level of the other broker loggers. -->
  <logger name="audit" level="INFO"/>
  <!-- Reports dropped lines, also regardless of that level. -->
  <logger name="org.raftbroker.server.logging" level="WARN"/>
  <!-- Warns about every entry that the old leader still sends during a leadership transfer, hundreds per second. -->
  <logger name="org.apache.ratis.server.RaftServer$Division" level="ERROR"/>

  <!-- Warns about every message to a departed member. The membership service logs the departure once. -->
  <logger name="org.jgroups" level="ERROR"/>
  <!-- Logs an error for a killed member's stale connection. The membership service already reports failed members. -->
  <logger name="org.jgroups.protocols.TCP" level="OFF"/>
  <!-- Warns on every reconnect attempt. The archive logs each outage and recovery once. -->
  <logger name="com.datastax.oss.driver" level="ERROR"/>
  <!-- Flyway lists its migrations at every startup, and the pool logs every failed connection attempt. -->
  <logger name="org.flywaydb" level="WARN"/>
  <logger name="com.zaxxer.hikari" level="ERROR"/>

  <!-- Warns, with a stack trace, about every stream that a client cancels before it has read everything. -->
  <logger name="io.grpc.netty.NettyServerHandler" level="ERROR"/>

  <!-- Warns twice per second, with a stack trace, while a restarting node has no address. The membership service
       already reports failed members. -->
  <logger name="io.grpc.internal.ManagedChannelImpl" level="ERROR"/>
  <!-- Warns if the machine has only a loopback interface, which does no harm. -->
  <logger name="io.netty.util.internal.MacAddressUtil" level="ERROR"/>

  <!-- Libraries, including Ratis, gRPC and Netty. Their INFO output is not useful to operators. -->
  <root level="WARN">
    <appender-ref ref="stderr"/>
  </root>
</configuration>
