// Runs Apache Kafka's own integration tests, and those of Kafka Streams, on Millrace's nodes. Takes 40 minutes.
// Needs Linux with network namespaces, a JDK and Maven.
import { hash } from 'node:crypto'
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { missingJava } from '../../../conformance/clients/java-clients.ts'
import { step } from '../../../conformance/core/install.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { type CaseResult, Expectations, matches, methodOf, readExceptions } from './expectations.ts'
import { installSuite, KAFKA_VERSION } from './install.ts'
import { ISOLATION, Jvm, type JvmOptions } from './jvm.ts'

const USAGE = `npm run e2e -- kafka-suite [options]

Exits with 1 if a case fails that exceptions.yaml does not list, or if a listed case passes. Many tests depend on timing,
so a method with such a result runs once more.

  --test PATTERN  only Class or Class#method, with * for any text; may be repeated
  --minutes N     start no test after this time; the order is shuffled, and the same in every run
  --jobs N        the number of JVMs (default: 8)
  --out DIR       where results and logs go; methods that already have the expected results there are not repeated
  --kafka         run on Apache Kafka instead, where every case should pass
  --publish       store the counts of a whole run for the manual
  --json          print the counts as JSON`

const options = program(USAGE, {
  test: [],
  minutes: '1440',
  jobs: '8',
  out: null,
  kafka: false,
  publish: false,
  json: false,
})
const out = resolve(options.values.out ?? mkdtempSync(join(tmpdir(), 'millrace-kafka-suite-')))
const resultsFile = join(out, 'results.jsonl')
const expectations = new Expectations(options.values.kafka ? [] : readExceptions())
/** The cases of each method's last run. */
const results = new Map<string, readonly CaseResult[]>()
const jvms = new Set<Jvm>()

function remember(cases: readonly CaseResult[]): void {
  for (const [method, own] of Map.groupBy(cases, (result) => result.method)) results.set(method, own)
}

function isAsExpected(selector: string): boolean {
  return results.get(methodOf(selector))?.every((result) => expectations.problem(result) === null) === true
}

/** Groups the methods that must run together. A class of Kafka Streams can start its cluster only once in a JVM. */
function shuffledUnits(selectors: readonly string[]): (readonly string[])[] {
  const unitOf = (selector: string): string =>
    selector.replace(/\.streams\.|\.ResetIntegration/.test(selector) ? /#.*/ : /\(.*/, '')
  const units = Map.groupBy(selectors, (selector) => hash('sha256', unitOf(selector)))
  return [...units].toSorted(([a], [b]) => a.localeCompare(b)).map(([, unit]) => unit)
}

async function runAll(selectors: readonly string[], common: Omit<JvmOptions, 'logFile'>, endMs: number): Promise<void> {
  const units = shuffledUnits(selectors)
  let done = 0
  const work = async (_: unknown, job: number): Promise<void> => {
    let jvm: Jvm | null = null
    for (let unit = units.shift(); unit !== undefined && performance.now() < endMs; unit = units.shift()) {
      if (jvm?.isUsable !== true) jvms.add((jvm = new Jvm({ ...common, logFile: join(out, `job-${job + 1}.log`) })))
      const cases = await jvm.run(unit)
      appendFileSync(resultsFile, `${JSON.stringify(cases)}\n`)
      remember(cases)
      done += unit.length
    }
    jvm?.close()
  }
  const progress = setInterval(() => options.say(`${done} of ${selectors.length} methods`), 30_000)
  await Promise.all(Array.from({ length: options.whole('jobs', 1) }, work)).finally(() => clearInterval(progress))
}

function report(methods: readonly string[]): boolean {
  const running = methods.filter((method) => !expectations.isLeftOut(method))
  const cases = running.flatMap((method) => results.get(method) ?? [])
  const unexpected = cases.filter((result) => expectations.problem(result) !== null)
  for (const result of unexpected)
    options.say(`${result.method} ${result.number}: ${expectations.problem(result)?.slice(0, 300)}`)
  const count = (what: string): number =>
    cases.filter((result) => (expectations.explain(result)?.kind ?? result.outcome) === what).length
  const counts = {
    kafka: KAFKA_VERSION,
    passed: count('passed'),
    failed: { difference: count('difference'), internals: count('internals'), wording: count('wording') },
    unexpected: unexpected.length,
    disabled: count('skipped'),
    methods: {
      all: methods.length,
      leftOut: methods.length - running.length,
      notReached: running.filter((method) => !results.has(method)).length,
    },
  }
  const { passed, failed } = counts
  options.say(`${passed} cases passed, and ${unexpected.length} had an unexpected result.
Listed failures: ${failed.difference} for a difference, ${failed.internals} for internals, ${failed.wording} for wording.
Of ${methods.length} methods, ${counts.methods.leftOut} are left out, and ${counts.methods.notReached} were not reached.`)
  const json = `${JSON.stringify(counts, null, 2)}\n`
  if (options.values.json) process.stdout.write(json)
  const isGood = unexpected.length === 0 && cases.length > 0
  if (!options.values.publish || !isGood) return isGood
  if (options.values.test.length > 0 || options.values.kafka || counts.methods.notReached > 0)
    throw new Error('--publish needs a run of all tests on Millrace')
  writeFileSync(join(import.meta.dirname, 'counts.json'), json)
  return true
}

async function main(): Promise<boolean> {
  const { test: patterns, kafka } = options.values
  const missing = await missingJava({ compiler: true })
  if (missing !== null) throw new Error(missing)
  await step('unshare', [...ISOLATION, 'true'])
  const { selectors, classPaths } = await installSuite()
  const methods = [...new Set(selectors.map(methodOf))]
  const unused = [
    ...expectations.unusedPatterns(methods),
    ...patterns.filter((pattern) => !methods.some((method) => matches(pattern, method))),
  ]
  if (unused.length > 0) throw new Error(`these patterns match no test: ${unused.join(', ')}`)
  const chosen = methods.filter(
    (method) => patterns.length === 0 || patterns.some((pattern) => matches(pattern, method)),
  )
  const wanted = selectors.filter(
    (selector) => chosen.includes(methodOf(selector)) && !expectations.isLeftOut(methodOf(selector)),
  )

  const common = {
    classPath: classPaths[kafka ? 'kafka' : 'millrace'],
    hostsMillrace: !kafka,
    scratch: join(out, 'tmp'),
  }
  mkdirSync(common.scratch, { recursive: true })
  const stored = readFileSync(resultsFile, { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1)
  for (const line of stored) remember(JSON.parse(line) as CaseResult[])
  options.say(`results and logs go to ${out}`)
  const hasRun = (selector: string): boolean => results.has(methodOf(selector))
  await runAll(
    wanted.filter((selector) => !hasRun(selector)),
    common,
    performance.now() + options.whole('minutes', 1) * 60_000,
  )
  const repeated = wanted.filter((selector) => hasRun(selector) && !isAsExpected(selector))
  for (const selector of repeated) options.say(`repeating ${methodOf(selector)}`)
  await runAll(repeated, common, Infinity)
  rmSync(common.scratch, { recursive: true, force: true, maxRetries: 5 })
  return report(chosen)
}

cleanAtSignal(async () => jvms.forEach((jvm) => jvm.close()))
await exitWith(main())
