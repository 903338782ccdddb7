// Runs the same tests concurrently in a second process.
await import('./own-cluster.spec.mjs')
