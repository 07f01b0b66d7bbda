version: 2
updates:
  # The test modules depend on the root module, so they are updated together. If make check fails, run make tidy.
  - package-ecosystem: gomod
    directories: ["/", "/bench", "/internal/testkit/archtest", "/test/*", "/tools", "/tools/*"]
    schedule: {interval: weekly}
    allow: [{dependency-type: all}] # Go lists tools as indirect requirements
    ignore: [{dependency-name: modernc.org/libc}] # a test pins it to the version that modernc.org/sqlite requires
    groups:
      go: {patterns: ["*"]}
  - package-ecosystem: npm
    directory: /sdk/typescript
    schedule: {interval: monthly}
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
