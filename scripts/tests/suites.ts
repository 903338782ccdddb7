// Runs suites of vitest.config.ts. Vitest prints only failures; the results are returned.
import { relative, sep } from 'node:path'
import type { Writable } from 'node:stream'
import {
  type CliOptions,
  MinimalReporter,
  type Reporter,
  startVitest,
  type TestCase,
  type TestModule,
  type TestState,
  type Vitest,
} from 'vitest/node'
import { owningPackage, ROOT } from '../workspace.ts'

export interface FileResult {
  readonly path: string
  readonly suite: string
  readonly seconds: number
  readonly cpuSeconds: number
  readonly passed: number
  /** The number of failed tests. It is at least 1 if the file cannot be loaded or a hook fails. */
  readonly failed: number
  readonly skipped: number
  /** Why each skipped test did not run, or null if it does not say. */
  readonly skipReasons: readonly (string | null)[]
}

export interface LineCoverage {
  readonly package: string
  readonly covered: number
  readonly lines: number
}

export interface SuitesResult {
  readonly passed: boolean
  readonly seconds: number
  readonly files: readonly FileResult[]
  /** The line coverage, or an empty list if it was not measured. */
  readonly coverage: readonly LineCoverage[]
}

export interface SuitesOptions {
  readonly suites: readonly string[]
  /** Runs only the files whose path contains one of these strings. An empty list runs all files. */
  readonly filters: readonly string[]
  /** Runs only the tests whose names match this regular expression. */
  readonly namePattern: string | undefined
  /** Whether the run passes if no file matches the filters. */
  readonly mayBeEmpty: boolean
  readonly workers: number | undefined
  readonly coverage: boolean
  /** The stream for Vitest's output. */
  readonly output: Writable
  readonly progress: (text: string) => void
}

/** The part of Istanbul's coverage map that is read here. */
interface CoverageMap {
  files(): string[]
  fileCoverageFor(path: string): { getLineCoverage(): Record<number, number> }
}

const PREVIEW_LENGTH = 3_000

class FailuresOnly extends MinimalReporter {
  override onInit(vitest: Vitest): void {
    vitest.logger.printBanner = () => {}
    super.onInit(vitest)
  }

  /** Prints the start of each error right away, because Vitest reports errors only when the whole suite has ended. */
  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module)
    const errors = [
      ...[module, ...module.children.allSuites()].flatMap((suite) => suite.errors()),
      ...Array.from(module.children.allTests('failed')).flatMap((test) => test.result().errors ?? []),
    ]
    for (const { message, stack, diff } of errors)
      this.log(`${stack ?? message}\n${typeof diff === 'string' ? diff : ''}`.slice(0, PREVIEW_LENGTH))
  }

  override reportTestSummary(): void {}
}

/**
 * Runs the test suites, and resolves when all files have finished. The run also counts as failed if no test file
 * matched or an error went unhandled.
 */
export async function runSuites(options: SuitesOptions): Promise<SuitesResult> {
  const started = performance.now()
  const files: FileResult[] = []
  let total = 0
  let passed = false
  let coverage: readonly LineCoverage[] = []
  const results: Reporter = {
    onTestRunStart: (specifications) => void (total = specifications.length),
    onTestModuleEnd(module) {
      files.push(toFileResult(module))
      const failed = files.filter((file) => file.failed > 0).length
      options.progress(`${files.length} of ${total} files${failed === 0 ? '' : `, ${failed} failed`}`)
    },
    onCoverage: (map) => void (coverage = byPackage(map as CoverageMap)),
    onTestRunEnd: (modules, errors, reason) =>
      void (passed = reason === 'passed' && errors.length === 0 && (modules.length > 0 || options.mayBeEmpty)),
  }
  const settings: CliOptions = {
    root: ROOT,
    run: true,
    passWithNoTests: options.mayBeEmpty,
    project: [...options.suites],
    reporters: [new FailuresOnly(), results],
    coverage: { enabled: options.coverage },
    ...(options.namePattern === undefined ? {} : { testNamePattern: options.namePattern }),
    ...(options.workers === undefined ? {} : { maxWorkers: options.workers }),
  }
  const vitest = await startVitest([...options.filters], settings, {}, { stdout: options.output })
  await vitest.close()
  if (options.namePattern !== undefined && files.every((file) => file.passed + file.failed === 0)) {
    options.output.write(`No test that matches "${options.namePattern}" has run. Check the value of --name.\n`)
    passed = false
  }
  // Also check the exit code, which Vitest sets for errors that no reporter receives.
  return { passed: passed && !process.exitCode, seconds: (performance.now() - started) / 1000, files, coverage }
}

function toFileResult(module: TestModule): FileResult {
  const count = (state: TestState): number => Array.from(module.children.allTests(state)).length
  const { duration, collectDuration } = module.diagnostic()
  return {
    path: relative(ROOT, module.moduleId).replaceAll(sep, '/'),
    suite: module.project.name,
    seconds: (collectDuration + duration) / 1000,
    cpuSeconds: module.meta().cpuSeconds ?? 0,
    passed: count('passed'),
    failed: Math.max(count('failed'), module.state() === 'failed' ? 1 : 0),
    skipped: count('skipped'),
    skipReasons: Array.from(module.children.allTests('skipped'), skipReason),
  }
}

function skipReason(test: TestCase): string | null {
  const result = test.result()
  const given = (result.state === 'skipped' ? result.note : undefined) ?? test.meta().skipReason
  // Vitest skips the tests after a failed hook.
  return given ?? (test.module.state() === 'failed' ? 'the file has failed' : null)
}

function byPackage(map: CoverageMap): readonly LineCoverage[] {
  const packages = Map.groupBy(map.files(), (path) => owningPackage(relative(ROOT, path)))
  return Array.from(packages, ([name, paths]) => {
    const hits = paths.flatMap((path) => Object.values(map.fileCoverageFor(path).getLineCoverage()))
    return { package: name, covered: hits.filter((count) => count > 0).length, lines: hits.length }
  }).toSorted((a, b) => a.package.localeCompare(b.package))
}
