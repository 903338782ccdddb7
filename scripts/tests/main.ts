// Implements `npm test`. The checks run in parallel with the tests, and a failed step does not stop the others.
import { appendFileSync, existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { SUITES } from '../../vitest.config.ts'
import { ROOT, workspacePackages } from '../workspace.ts'
import { affectedTests, changedFiles } from './affected.ts'
import { checkCpuBudget } from './cpu-budget.ts'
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
import { checkSkips, checkSuitesRan } from './skips.ts'
import { StatusLine } from './status-line.ts'
import { type FileResult, runSuites, type SuitesResult } from './suites.ts'

/**
 * The time budget of `npm test` on two idle cores. Exceeding it only warns, so that a busy machine does not fail a run.
 */
const BUDGET_SECONDS = 120
const SLOWEST_FILES = 10

const USAGE = `npm test                     types, lint, format, layers, docs, the fast tests, a simulated cluster and a real one
npm test -- --changed        the fast and medium tests that uncommitted changes affect
npm test -- PACKAGE...       all tests of packages, the slow ones included; or of a FILE or DIRECTORY
npm run typecheck            types of all files
npm run lint                 types of the tests, and the lint rules that need types

  --suite NAME,...       only the tests of these suites: ${Object.keys(SUITES).join(', ')}
  --since COMMIT         like --changed, for all changes since the branch left this commit
  --cpu-budget           also fails if a fast file uses too much CPU time
  --name PATTERN         only the tests whose names match this regular expression
  --workers N            the number of test files at once (default: one more than the cores)
  --coverage             prints the line coverage of each package, and writes coverage/coverage-final.json
  --times FILE           appends the seconds and the path of each test file
  --require-suites       fails if all tests of a suite are skipped
  --without-simulation   skips the simulated cluster
  --json                 prints the results as JSON, and all else to standard error

Coverage counts only the code that runs in the test processes, not in the nodes and workers that they spawn.

  MILLRACE_SEED=N           selects other random cases than the fixed ones
  MILLRACE_DEPTH=N          multiplies the number of random cases; above 1, crash tests try every step
  MILLRACE_TEST_SECURED=1   makes test clusters require TLS, SASL and ACLs
  MILLRACE_REWRITE=1        rewrites the scenario transcripts; review the diff before you commit it`

const { values, positionals } = parseOptions(USAGE, {
  suite: { type: 'string' },
  changed: { type: 'boolean', default: false },
  since: { type: 'string' },
  'require-suites': { type: 'boolean', default: false },
  'cpu-budget': { type: 'boolean', default: false },
  name: { type: 'string' },
  workers: { type: 'string' },
  coverage: { type: 'boolean', default: false },
  times: { type: 'string' },
  types: { type: 'boolean', default: false },
  'type-aware': { type: 'boolean', default: false },
  'without-simulation': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})

const since = values.since ?? (values.changed ? 'HEAD' : null)

interface Plan {
  readonly checks: readonly Check[]
  readonly suites: readonly string[]
  readonly budgetSeconds?: number
}

function plan(): Plan {
  if (values.types) return { checks: [ALL_TYPES], suites: [] }
  if (values['type-aware']) return { checks: TYPE_AWARE_CHECKS, suites: [] }
  if (values.suite !== undefined) return { checks: [], suites: values.suite.split(',').map(resolveSuite) }
  if (since !== null) return { checks: [], suites: ['fast', 'medium'] }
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

function selectFiles(): readonly string[] {
  const named = positionals.map(toFilter)
  if (since === null) return named
  try {
    const affected = affectedTests(ROOT, changedFiles(ROOT, since)).map((path) => join(path))
    return affected.filter((path) => named.length === 0 || named.some((filter) => path.startsWith(filter)))
  } catch (error) {
    return refuse(`Cannot list the changes since ${since}: ${(error as Error).message}`)
  }
}

const { checks, suites, budgetSeconds = Infinity } = plan()
const filters = selectFiles()
const workers = values.workers === undefined ? undefined : positive('workers', values.workers)
const status = new StatusLine(values.json ? process.stderr : process.stdout)
const print = (text: string): void => void status.output.write(`${text}\n`)

function printStep({ name, passed, seconds }: Omit<CheckResult, 'output'>, detail = ''): void {
  print(`${passed ? 'ok    ' : 'FAILED'}  ${name.padEnd(16)}${seconds.toFixed(1).padStart(7)} s  ${detail}`.trimEnd())
}

function report(result: CheckResult): CheckResult {
  status.output.write(result.output)
  printStep(result)
  return result
}

async function runChecks(): Promise<CheckResult[]> {
  const results: CheckResult[] = []
  for (const check of checks) {
    status.set('checks', check.name)
    results.push(report(await runCheck(check)))
  }
  status.set('checks', null)
  return results
}

async function runTests(): Promise<SuitesResult | null> {
  if (suites.length === 0) return null
  if (since !== null && filters.length === 0) {
    print(`The changes since ${since} affect no test.`)
    return null
  }
  const progress = (text: string): void => status.set('tests', `tests, ${text}`)
  progress('starting')
  const result = await runSuites({
    suites,
    filters,
    namePattern: values.name,
    mayBeEmpty: since !== null,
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

function printOverBudget(seconds: number, files: readonly FileResult[]): void {
  print(
    `Warning: this took ${seconds.toFixed(0)} s, and the budget on two quiet cores is ${budgetSeconds} s. The slowest files:`,
  )
  for (const file of files.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES))
    print(`${file.seconds.toFixed(1).padStart(7)} s  ${file.path}`)
}

/** Prints the command that repeats each failed file with the same random cases. */
function printRepeats(files: readonly FileResult[]): void {
  const variables = ['MILLRACE_SEED', 'MILLRACE_DEPTH', 'MILLRACE_TEST_SECURED'].flatMap((name) =>
    process.env[name] === undefined ? [] : `${name}=${process.env[name]} `,
  )
  for (const { path, failed } of files) if (failed > 0) print(`To repeat: ${variables.join('')}npm test -- ${path}`)
}

const [checked, tested] = await Promise.all([runChecks(), runTests()])
status[Symbol.dispose]()
const seconds = performance.now() / 1000
const { files = [], coverage = [] } = tested ?? {}
for (const { package: name, covered, lines } of coverage)
  print(`${name.padEnd(24)}${((100 * covered) / lines).toFixed(1).padStart(6)} %  ${covered} of ${lines} lines`)
if (values['cpu-budget']) checked.push(report(checkCpuBudget(files)))
printRepeats(files)
// Do not report skipped fast and medium tests. They need only Node, so no tool can be missing.
const skipping = files.filter(({ suite, skipped }) => skipped > 0 && suite !== 'fast' && suite !== 'medium')
if (values.name === undefined && skipping.length > 0) checked.push(report(await checkSkips(skipping)))
if (values['require-suites']) checked.push(report(checkSuitesRan(files)))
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
