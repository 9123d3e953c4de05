<?xml version="1.0" encoding="UTF-8"?>
<!--
  One event, one line, on standard error.
    BROKER_LOG_LEVEL   TRACE, DEBUG, INFO (default), WARN, ERROR or OFF: of the broker's own loggers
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
      <appender name="stderr" class="ch.qos.logback.core.ConsoleAppender">
        <target>System.err</target>
        <encoder class="ch.qos.logback.classic.encoder.JsonEncoder">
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
      <appender name="stderr" class="ch.qos.logback.core.ConsoleAppender">
        <target>System.err</target>
        <encoder>
          <pattern>%d{"yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", UTC} %-5level [%thread] %logger %msg%keyValues%n%ex</pattern>
        </encoder>
      </appender>
    </else>
  </if>

  <logger name="org.raftbroker" level="${BROKER_LOG_LEVEL:-INFO}"/>
  <!-- Administrative calls, at every level of the broker's other loggers. -->
  <logger name="audit" level="INFO"/>
  <!-- Warns about every entry that the old leader still sends while leadership moves, hundreds a second. -->
  <logger name="org.apache.ratis.server.RaftServer$Division" level="ERROR"/>

  <!-- Warns of every message to one who is gone; membership says once that he is. -->
  <logger name="org.jgroups" level="ERROR"/>
  <!-- It calls a connection that a killed member leaves behind an error. Membership says who is down. -->
  <logger name="org.jgroups.protocols.TCP" level="OFF"/>
  <!-- Warns at each try to reconnect; the archive says once that it is gone and once that it is back. -->
  <logger name="com.datastax.oss.driver" level="ERROR"/>
  <!-- Flyway tells each start which migrations there are; the pool, each connection that it could not make. -->
  <logger name="org.flywaydb" level="WARN"/>
  <logger name="com.zaxxer.hikari" level="ERROR"/>

  <!-- Warns, with a stack trace, of every stream that a client gives up before it has read everything. -->
  <logger name="io.grpc.netty.NettyServerHandler" level="ERROR"/>

  <!-- Warns twice a second, with a stack trace, while a restarting node has no address. Membership says who is down. -->
  <logger name="io.grpc.internal.ManagedChannelImpl" level="ERROR"/>
  <!-- Warns if the machine has only a loopback interface, which does no harm. -->
  <logger name="io.netty.util.internal.MacAddressUtil" level="ERROR"/>

  <!-- Libraries, Ratis, gRPC and Netty among them: what they say at INFO is of no use at night. -->
  <root level="WARN">
    <appender-ref ref="stderr"/>
  </root>
</configuration>
