<!-- Some dependencies name repositories of their own. Maven Central has all that the examples need,
     so Maven is kept from asking any other repository. Your own settings.xml still applies. -->
<settings>
  <mirrors>
    <mirror>
      <id>only-central</id>
      <mirrorOf>*,!central</mirrorOf>
      <url>https://blocked.invalid/</url>
      <blocked>true</blocked>
    </mirror>
  </mirrors>
</settings>
