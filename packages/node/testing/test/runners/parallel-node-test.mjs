// Runs the same tests concurrently in a second process.
await import('./node-test.mjs')
