<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level [%thread] %logger{20} %msg %kvp%n</pattern>
    </encoder>
  </appender>
  <!-- Logs every connection attempt. The archive logs the relevant events once. -->
  <logger name="com.datastax.oss.driver" level="ERROR"/>
  <root level="WARN">
    <appender-ref ref="out"/>
  </root>
</configuration>
