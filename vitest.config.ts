// A test's suite follows from its file name or folder, as docs/internals/development.md describes.
// `vitest run FILE` finds a file of any suite.
import { availableParallelism } from 'node:os'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { FEWER_FULL_COLLECTIONS, LARGE_YOUNG_GENERATION } from './packages/verify/sim/src/run/seeds/heap-flags.ts'

declare module 'vitest' {
  interface ProvidedContext {
    /** Multiplies the number of cases in random tests. `npm run hunt` raises it. */
    readonly depth: number
  }
  interface TaskMeta {
    /** The CPU time of a test file, without that of its child processes. */
    cpuSeconds?: number
    /** Why a test is skipped. `onlyIf` of `@millrace/test-servers` sets it. */
    skipReason?: string
  }
}

type Settings = NonNullable<TestProjectInlineConfiguration['test']>

const PACKAGES = 'packages/{cli,*/*}'
const MEDIUM = `${PACKAGES}/{test,examples}/**/*.medium.test.ts`
const SLOW = `${PACKAGES}/test/**/*.slow.test.ts`
const PLANTED = `${PACKAGES}/test/**/*.planted.test.ts`
const SMOKE = 'test-e2e/test/smoke.test.ts'
const CONNECTORS = 'test-e2e/test/connectors/**/*.test.ts'
const CONTAINERS = 'test-e2e/test/containers/**/*.test.ts'
const KUBERNETES = 'test-e2e/test/kubernetes/**/*.test.ts'

/** The timeouts are generous and only detect hangs, because CI machines are sometimes busy. */
const EVERY_SUITE: Settings = {
  // Use Node's module loader. Vite's loader wraps every access to an import, which costs a fifth of the simulations'
  // run time.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  pool: 'forks',
  // Disable Testcontainers' reaper by default, because not every machine can pull its image.
  env: { TESTCONTAINERS_RYUK_DISABLED: process.env['TESTCONTAINERS_RYUK_DISABLED'] ?? 'true' },
  testTimeout: 300_000,
  hookTimeout: 600_000,
  provide: { depth: Number(process.env['MILLRACE_DEPTH'] ?? 1) },
}

/** Reuses each worker for many files, so that modules are loaded and compiled only once. */
const SHARED_WORKERS: Settings = {
  isolate: false,
  setupFiles: ['scripts/tests/setup.ts'],
  execArgv: FEWER_FULL_COLLECTIONS,
}

const PACKAGE_FLAGS = [
  ...FEWER_FULL_COLLECTIONS,
  ...LARGE_YOUNG_GENERATION,
  // Silence two expected warnings: kafkajs sets a negative timeout on each connection, and tests trigger our client's
  // warnings on purpose. These flags only stop the printing, so `warning` listeners still receive both.
  '--disable-warning=TimeoutNegativeWarning',
  '--disable-warning=MillraceWarning',
]

/** Most functions of a fast test run too briefly to repay the cost of optimizing them. */
const LATE_OPTIMIZATION = ['--invocation-count-for-maglev=2000', '--invocation-count-for-turbofan=30000']

const IN_PACKAGES: Settings = { ...SHARED_WORKERS, expect: { poll: { timeout: 240_000 } }, execArgv: PACKAGE_FLAGS }

export const SUITES: Readonly<Record<string, Settings>> = {
  fast: {
    ...IN_PACKAGES,
    include: [`${PACKAGES}/{test,examples}/**/*.test.ts`, SMOKE],
    exclude: ['**/node_modules/**', MEDIUM, SLOW, PLANTED],
    execArgv: [...PACKAGE_FLAGS, ...LATE_OPTIMIZATION],
  },
  medium: { ...IN_PACKAGES, include: [MEDIUM] },
  slow: { ...IN_PACKAGES, include: [SLOW] },
  planted: { ...IN_PACKAGES, include: [PLANTED] },
  processes: {
    ...SHARED_WORKERS,
    include: ['test-e2e/test/**/*.test.ts'],
    exclude: ['**/node_modules/**', SMOKE, CONNECTORS, CONTAINERS, KUBERNETES],
  },
  connectors: {
    ...SHARED_WORKERS,
    include: [`${PACKAGES}/e2e/**/*.test.ts`, CONNECTORS],
    expect: { poll: { timeout: 240_000 } },
  },
  containers: { include: [CONTAINERS] },
  kubernetes: { include: [KUBERNETES] },
}

export default defineConfig({
  test: {
    projects: Object.entries(SUITES).map(([name, settings]) => ({ test: { name, ...EVERY_SUITE, ...settings } })),
    // One extra worker uses the time in which others wait. More would be slower, as each compiles the code again.
    maxWorkers: availableParallelism() + 1,
    coverage: { include: [`${PACKAGES}/src/**/*.ts`], reporter: ['json'], reportOnFailure: true },
  },
})
