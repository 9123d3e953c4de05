<#-- The template for the NOTICE file in the repository root. -->
RaftBroker
Licensed under the Apache License, Version 2.0; see LICENSE.

This product includes software developed at
The Apache Software Foundation (https://www.apache.org/).

The binary distribution bundles the following third-party libraries, under the
licenses that their POMs declare. License texts and notices that a library
provides, including those for code that it embeds, are in its JAR file.
Logback, RocksDB and HdrHistogram offer a choice of the listed licenses.
<#list dependencyMap as entry>
<#assign library = entry.getKey()>

${library.groupId}:${library.artifactId}:${library.version}
  License: ${entry.getValue()?join("; ")}
<#if library.url??>
  ${library.url}
</#if>
</#list>
