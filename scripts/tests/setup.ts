// Loaded before each test file.
import { flushCompileCache } from 'node:module'
import { configureGlobal, readConfigureGlobal } from 'fast-check'
import { afterAll, beforeAll, vi } from 'vitest'
import { DEFAULTS } from '../../packages/node/testing/src/arguments.ts'

// Property-based tests use the same random cases in every run, unless MILLRACE_SEED is set.
configureGlobal({ ...readConfigureGlobal(), seed: Number(process.env['MILLRACE_SEED'] ?? 1) })

// Test clusters may start and respond slowly, because the machines that run these tests are busy at times.
DEFAULTS.timeoutMs = 240_000
DEFAULTS.readyMs = 240_000

// Measure the CPU time of each file. Imports are left out, because the files of a worker share them.
// oxlint-disable-next-line no-empty-pattern -- Vitest requires a destructured first parameter.
beforeAll(({}, file) => {
  const before = process.cpuUsage()
  return () => {
    const { user, system } = process.cpuUsage(before)
    file.meta.cpuSeconds = (user + system) / 1e6
  }
})

// Share the compiled modules with the other workers now. If a worker wrote them all when it exits, that could take
// longer than Vitest waits for it.
afterAll(() => flushCompileCache())

// Restore the environment, because the worker is reused for the next test file.
afterAll(() => void vi.unstubAllEnvs())
