// A Stryker test runner plugin that loads the tests only once. Starting Vitest for each mutant would take far longer
// than the tests, most of which run in a millisecond.
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { configureGlobal } from 'fast-check'
import { collectTests, type Test } from './test-api.ts'

const ROOT = join(import.meta.dirname, '../..')
/** The file in Stryker's sandbox that preserves the test order when Stryker restarts this process after a timeout. */
const FASTEST_FIRST = 'fastest-first.json'

/** The global through which instrumented code selects its mutant and reports its coverage. */
const instrumentation: {
  activeMutant?: string
  currentTestId?: string
  mutantCoverage?: unknown
  hitCount?: number
  hitLimit?: number | undefined
} = {}

interface MutantRun {
  readonly activeMutant: { readonly id: string }
  /** The tests that reach the mutant. */
  readonly testFilter?: readonly string[]
  /** A mutant that is hit more often than this is assumed to be in an infinite loop, and throws. */
  readonly hitLimit?: number
}

class InProcessRunner {
  static readonly inject = ['options']
  readonly #files: readonly string[]
  readonly #tests = new Map<string, Test & { readonly fileName: string }>()

  constructor(options: { readonly inProcess: { readonly tests: string[] } }) {
    this.#files = globSync(options.inProcess.tests).toSorted()
  }

  capabilities(): object {
    return { reloadEnvironment: false }
  }

  async init(): Promise<void> {
    Object.assign(globalThis, { __stryker__: instrumentation })
    configureGlobal({ seed: 1, endOnFailure: true })
    loadFromSandbox()
    for (const fileName of this.#files)
      for (const test of await collectTests(pathToFileURL(join(ROOT, fileName)).href))
        this.#tests.set(String(this.#tests.size), { ...test, fileName })
  }

  async dryRun(): Promise<object> {
    const tests = []
    for (const [id, { name, fileName }] of this.#tests) {
      instrumentation.currentTestId = id
      const startMs = performance.now()
      const failureMessage = await this.#failure(id)
      const timeSpentMs = performance.now() - startMs
      tests.push({ id, name, fileName, timeSpentMs, failureMessage, status: failureMessage === null ? 0 : 1 })
    }
    const ids = tests.toSorted((a, b) => a.timeSpentMs - b.timeSpentMs).map(({ id }) => id)
    writeFileSync(FASTEST_FIRST, JSON.stringify(ids))
    return { status: 'complete', tests, mutantCoverage: instrumentation.mutantCoverage }
  }

  async mutantRun({ activeMutant, testFilter, hitLimit }: MutantRun): Promise<object> {
    Object.assign(instrumentation, { activeMutant: activeMutant.id, hitCount: 0, hitLimit })
    const all = JSON.parse(readFileSync(FASTEST_FIRST, 'utf8')) as string[]
    const ids = all.filter((id) => testFilter?.includes(id) ?? true)
    for (const [at, id] of ids.entries()) {
      const failureMessage = await this.#failure(id)
      if (failureMessage !== null) return { status: 'killed', killedBy: [id], failureMessage, nrOfTests: at + 1 }
    }
    return { status: 'survived', nrOfTests: ids.length }
  }

  #failure(id: string): Promise<string | null> {
    return (this.#tests.get(id) as Test).run().then(() => null, String)
  }
}

/** Loads instrumented sources from the sandbox under their original URLs, so that workspace links still resolve. */
function loadFromSandbox(): void {
  const testApi = import.meta.resolve('./test-api.ts')
  registerHooks({
    resolve: (specifier, context, next) => next(specifier === 'vitest' ? testApi : specifier, context),
    load(url, context, next) {
      const loaded = next(url, context)
      const copy = url.endsWith('.ts') ? relative(ROOT, fileURLToPath(url)) : ''
      return existsSync(copy) ? { ...loaded, source: readFileSync(copy, 'utf8') } : loaded
    },
  })
}

export const strykerPlugins = [{ kind: 'TestRunner', name: 'in-process', injectableClass: InProcessRunner }]
export const strykerValidationSchema = { properties: { inProcess: { type: 'object' } } }
