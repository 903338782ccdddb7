// Implements `npm test`. The checks run in parallel with the tests, and a failed step does not stop the others.
import { appendFileSync, existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { SUITES } from '../../vitest.config.ts'
import { ROOT, workspacePackages } from '../workspace.ts'
import { parseOptions, positive, refuse } from './options.ts'
import {
  ALL_TYPES,
  type Check,
  type CheckResult,
  QUICK_CHECKS,
  runCheck,
  SIMULATION,
  TYPE_AWARE_CHECKS,
} from './checks.ts'
import { StatusLine } from './status-line.ts'
import { type FileResult, runSuites, type SuitesResult } from './suites.ts'

/**
 * The time budget of `npm test` on two idle cores. Exceeding it only warns, so that a busy machine does not fail a run.
 */
const BUDGET_SECONDS = 120
const SLOWEST_FILES = 10

const USAGE = `npm test                     types, lint, format, layers, docs, the fast tests, a few simulated clusters and a real one
npm test -- PACKAGE...       all tests of packages, the slow ones included; or of a FILE or DIRECTORY
npm run typecheck            types of all files
npm run lint                 types of the tests, and the lint rules that need types

  --suite NAME,...       only the tests of these suites: ${Object.keys(SUITES).join(', ')}
  --name PATTERN         only the tests whose names match this regular expression
  --workers N            the number of test files at once (default: two for each core)
  --coverage             prints the line coverage of each package, and writes coverage/coverage-final.json
  --times FILE           appends the seconds and the path of each test file
  --without-simulation   skips the simulated clusters
  --json                 prints the results as JSON, and all else to standard error

Coverage counts only the code that runs in the test processes, not in the nodes and workers that they spawn.

  MILLRACE_SEED=N           selects other random cases than the fixed ones
  MILLRACE_DEPTH=N          multiplies the number of random cases; above 1, crash tests try every step
  MILLRACE_TEST_SECURED=1   makes test clusters require TLS, SASL and ACLs
  MILLRACE_REWRITE=1        rewrites the scenario transcripts; review the diff before you commit it`

const { values, positionals } = parseOptions(USAGE, {
  suite: { type: 'string' },
  name: { type: 'string' },
  workers: { type: 'string' },
  coverage: { type: 'boolean', default: false },
  times: { type: 'string' },
  types: { type: 'boolean', default: false },
  'type-aware': { type: 'boolean', default: false },
  'without-simulation': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})

interface Plan {
  readonly checks: readonly Check[]
  readonly suites: readonly string[]
  readonly budgetSeconds?: number
}

function plan(): Plan {
  if (values.types) return { checks: [ALL_TYPES], suites: [] }
  if (values['type-aware']) return { checks: TYPE_AWARE_CHECKS, suites: [] }
  if (values.suite !== undefined) return { checks: [], suites: values.suite.split(',').map(resolveSuite) }
  if (positionals.length > 0)
    return {
      checks: [],
      suites: Object.keys(SUITES).filter(
        (name) => name !== 'planted' || positionals.some((path) => path.endsWith('.planted.test.ts')),
      ),
    }
  const checks = values['without-simulation'] ? QUICK_CHECKS : [...QUICK_CHECKS, SIMULATION]
  return { checks, suites: ['fast'], budgetSeconds: BUDGET_SECONDS }
}

function resolveSuite(name: string): string {
  return Object.hasOwn(SUITES, name)
    ? name
    : refuse(`There is no suite "${name}". Use one of: ${Object.keys(SUITES).join(', ')}.`)
}

function toFilter(name: string): string {
  const packages = workspacePackages(ROOT)
  const directory = packages.get(name.replace(/^@millrace\//, ''))?.directory
  if (directory !== undefined) return join(directory, '/')
  if (!existsSync(name))
    refuse(`"${name}" is no package, file or folder. The packages are: ${[...packages.keys()].join(', ')}.`)
  // The slash keeps packages/connect/connect from selecting packages/connect/connect-s3.
  return join(relative(ROOT, resolve(name)), name.endsWith('.ts') ? '' : '/')
}

const { checks, suites, budgetSeconds = Infinity } = plan()
const filters = positionals.map(toFilter)
const workers = values.workers === undefined ? undefined : positive('workers', values.workers)
const status = new StatusLine(values.json ? process.stderr : process.stdout)
const print = (text: string): void => void status.output.write(`${text}\n`)

function printStep({ name, passed, seconds }: Omit<CheckResult, 'output'>, detail = ''): void {
  print(`${passed ? 'ok    ' : 'FAILED'}  ${name.padEnd(16)}${seconds.toFixed(1).padStart(7)} s  ${detail}`.trimEnd())
}

async function runChecks(): Promise<readonly CheckResult[]> {
  const results: CheckResult[] = []
  for (const check of checks) {
    status.set('checks', check.name)
    const result = await runCheck(check)
    status.output.write(result.output)
    printStep(result)
    results.push(result)
  }
  status.set('checks', null)
  return results
}

async function runTests(): Promise<SuitesResult | null> {
  if (suites.length === 0) return null
  const progress = (text: string): void => status.set('tests', `tests, ${text}`)
  progress('starting')
  const result = await runSuites({
    suites,
    filters,
    namePattern: values.name,
    workers,
    coverage: values.coverage,
    output: status.output,
    progress,
  })
  status.set('tests', null)
  const sum = (key: 'passed' | 'failed' | 'skipped'): string =>
    `${result.files.reduce((all, file) => all + file[key], 0)} ${key}`
  printStep(
    { name: 'tests', ...result },
    `${sum('passed')}, ${sum('failed')}, ${sum('skipped')} in ${result.files.length} files`,
  )
  return result
}

async function printSkipped(files: readonly FileResult[]): Promise<void> {
  const skipping = files.filter(({ skipped }) => skipped > 0)
  // Do not report skipped fast tests. They need only Node, so a skip never means that a tool is missing.
  if (skipping.length === 0 || suites.every((suite) => suite === 'fast')) return
  for (const { path, skipped } of skipping) print(`  ${skipped} skipped in ${path}`)
  const { unmetRequirements } = await import('./requirements.ts')
  for (const line of unmetRequirements(suites)) print(line)
}

function printOverBudget(seconds: number, files: readonly FileResult[]): void {
  print(
    `Warning: this took ${seconds.toFixed(0)} s, and the budget on two quiet cores is ${budgetSeconds} s. The slowest files:`,
  )
  for (const file of files.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES))
    print(`${file.seconds.toFixed(1).padStart(7)} s  ${file.path}`)
}

const [checked, tested] = await Promise.all([runChecks(), runTests()])
status[Symbol.dispose]()
const seconds = performance.now() / 1000
const { files = [], coverage = [] } = tested ?? {}
for (const { package: name, covered, lines } of coverage)
  print(`${name.padEnd(24)}${((100 * covered) / lines).toFixed(1).padStart(6)} %  ${covered} of ${lines} lines`)
if (values.name === undefined) await printSkipped(files)
if (seconds > budgetSeconds) printOverBudget(seconds, files)
if (values.times !== undefined)
  appendFileSync(values.times, files.map((file) => `${file.seconds.toFixed(1)} ${file.path}\n`).join(''))
const failed = [
  ...checked.filter(({ passed }) => !passed).map(({ name }) => name),
  ...(tested?.passed === false ? ['tests'] : []),
]
print(failed.length === 0 ? `All passed in ${seconds.toFixed(0)} s.` : `Failed: ${failed.join(', ')}.`)
const json = values.json
  ? `${JSON.stringify({ passed: failed.length === 0, seconds, checks: checked, tests: tested })}\n`
  : ''
// Exit explicitly, because a handle leaked by a test would keep the process alive.
process.stdout.write(json, () => process.exit(failed.length === 0 ? 0 : 1))
