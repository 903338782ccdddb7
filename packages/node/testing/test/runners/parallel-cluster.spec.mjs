// The same tests in another process, at the same time.
await import('./own-cluster.spec.mjs')
