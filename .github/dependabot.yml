version: 2
updates:
  # Each version in the root module is forced on every application that imports Pawl, so it gets only security updates.
  - package-ecosystem: gomod
    directory: /
    schedule: {interval: weekly}
    open-pull-requests-limit: 0 # this limit doesn't apply to security updates
    ignore: [{dependency-name: modernc.org/libc}] # a test pins it to the version that modernc.org/sqlite requires
  # If make check fails after an update, run make tidy.
  - package-ecosystem: gomod
    directories: ["/bench", "/internal/testkit/archtest", "/test/*", "/tools", "/tools/*"]
    schedule: {interval: weekly}
    allow: [{dependency-type: all}] # Go lists tools as indirect requirements
    ignore: [{dependency-name: modernc.org/libc}] # it must stay at the root module's version
    groups:
      go: {patterns: ["*"]}
  - package-ecosystem: npm
    directory: /sdk/typescript
    schedule: {interval: monthly}
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
