<?xml version="1.0" encoding="UTF-8"?>
<!-- Each appender gets every line. Paths are relative to the test's folder. -->
<Configuration status="warn">
  <Appenders>
    <RollingFile name="beside" fileName="logs/beside/app.log" filePattern="logs/beside/app-%i.log.gz">
      <PatternLayout pattern="%d{ISO8601_OFFSET_DATE_TIME_HHCMM} %p beside %m%n"/>
      <SizeBasedTriggeringPolicy size="100 KB"/>
    </RollingFile>
    <RollingFile name="moved" fileName="logs/moved/app.log" filePattern="logs/moved/archive/app-%i.log.gz">
      <PatternLayout pattern="%d{ISO8601_OFFSET_DATE_TIME_HHCMM} %p moved %m%n"/>
      <SizeBasedTriggeringPolicy size="100 KB"/>
    </RollingFile>
  </Appenders>
  <Loggers>
    <Root level="info">
      <AppenderRef ref="beside"/>
      <AppenderRef ref="moved"/>
    </Root>
  </Loggers>
</Configuration>
