// The same tests in another process, at the same time.
await import('./node-test.mjs')
