<!-- The file name gives this configuration precedence over the server's. -->
<configuration>
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%-5level %logger{20} %msg %kvp%n</pattern>
    </encoder>
  </appender>
  <!-- These warnings are expected under the simulated faults. -->
  <logger name="org.raftbroker.raft.control" level="ERROR"/>
  <logger name="org.raftbroker.server.membership" level="ERROR"/>
  <root level="WARN">
    <appender-ref ref="errors"/>
  </root>
</configuration>
