// Runs Apache Kafka and Millrace in turn under the same loads.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { releasedMain } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { Comparison } from './comparison.ts'
import { classPath, JavaClients, kafkaLibs } from './java-clients.ts'
import { Link, restartWithNetem } from './link.ts'
import { LOADS } from './loads.ts'
import { Clusters, type Tools } from './measured-cluster.ts'
import { minSeconds, type Plan, splitByDeployment } from './plan.ts'
import { tables } from './report.ts'
import type { Result } from './results.ts'
import { COLUMNS, DEPLOYMENTS, SYSTEMS } from './systems.ts'
import { sum } from './usage.ts'
import { waitForFile, warmUpUntilFile } from './warm-up.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const USAGE = `npm run e2e -- versus [options]

Measures Apache Kafka and Millrace with Kafka's Java clients, and prints tables in Markdown. Needs Linux, a JDK and Maven.
For the latency beside other workloads on a cloud disk, see: npm run e2e -- versus neighbours --help

  --deployments a,b   of production (TLS, SASL, racks, a round trip of 1 ms between nodes), plain; default plain
  --loads a,b         of ${LOADS.map(({ name }) => name).join(', ')}; default all
  --systems a,b       of Kafka, Millrace; default both
  --kafka 4.4.0       the version of Kafka and its clients, which is downloaded once
  --before REVISION   also measures this version of Millrace, in the first column
  --flush a,b         the columns: default (only Millrace syncs), 'page cache' (neither does), durable (both do); default the first
  --nodes 3           sizes of the clusters, such as 1,3
  --seconds 4         the length of a window
  --rounds 3          timed windows of each system in each load
  --long-seconds 20   the length of a window of bulk, large and lz4; default --seconds, if that is given
  --long-rounds N     their timed windows; default --rounds
  --side-rounds N     fewer of them for the second and third column
  --warm-up 900       maximum seconds that all loads together wait for the JIT compilers
  --minutes N         ends the run in about this time: warm-ups get shorter, and then rounds are skipped
  --wait-for FILE     warms Kafka up until this file exists; only then Millrace is built, and --minutes and --warm-up begin
  --counts            also counts allocations, disk bytes and, if \`perf\` may use tracepoints, system calls
  --failovers 0       how often a leader is killed in each system
  --records 300000    the size of the backlog, in records of 1 KB or in jobs
  --profile DIR       writes CPU profiles of Millrace's nodes, which then run from their source files
  --save FILE         saves the results as JSON after each load; default .cache/versus.json
  --from FILE         measures nothing, and reports the results in this file
  --json              prints the results as JSON, and all else to standard error`

// The `neighbours` benchmark parses its own options, and exits when it is done.
if (process.argv[2] === 'neighbours') {
  process.argv.splice(2, 1)
  await import('./neighbours/main.ts')
}

const { values, say, whole } = program(USAGE, {
  loads: null,
  deployments: 'plain',
  systems: 'Kafka,Millrace',
  kafka: '4.4.0',
  before: null,
  flush: 'default',
  nodes: '3',
  seconds: null,
  'long-seconds': null,
  'long-rounds': null,
  rounds: '3',
  'side-rounds': null,
  'warm-up': '900',
  minutes: null,
  'wait-for': null,
  counts: false,
  failovers: '0',
  records: '300000',
  profile: null,
  save: join(ROOT, '.cache', 'versus.json'),
  from: null,
  json: false,
})

/** Returns the items of `all` that a command line option selects, in their original order. */
function chosen<T>(
  option: 'loads' | 'systems' | 'flush' | 'deployments',
  all: readonly T[],
  nameOf: (one: T) => string,
): readonly T[] {
  const known = all.map(nameOf)
  const names = values[option]?.split(',') ?? known
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`--${option} ${unknown}: use some of ${known.join(', ')}`)
  return all.filter((item) => names.includes(nameOf(item)))
}

function positive(option: string, text: string): number {
  if (Number(text) > 0) return Number(text)
  throw new Error(`--${option} ${text}: use a number above 0`)
}

function resolveCommit(revision: string): string {
  const { status, stdout } = spawnSync('git', ['rev-parse', '--verify', `${revision}^{commit}`], { cwd: ROOT })
  if (status !== 0) throw new Error(`--before ${revision}: this repository has no such commit`)
  return String(stdout).trim()
}

function buildPlans(nodes: number): readonly Plan[] {
  const present = chosen('systems', ['Kafka', 'Millrace'], (name) => name)
  const plan = {
    nodes,
    systems: SYSTEMS.filter((name) => (name === 'before' ? values.before !== undefined : present.includes(name))),
    columns: chosen('flush', COLUMNS, ({ name }) => name),
    loads: chosen('loads', LOADS, ({ name }) => name),
    seconds: positive('seconds', values.seconds ?? '4'),
    longSeconds: positive('long-seconds', values['long-seconds'] ?? values.seconds ?? '20'),
    longRounds: whole(values['long-rounds'] === undefined ? 'rounds' : 'long-rounds', 1),
    hasCounts: values.counts,
    rounds: whole('rounds', 1),
    sideRounds: whole(values['side-rounds'] === undefined ? 'rounds' : 'side-rounds', 1),
    failovers: whole('failovers', 0),
    backlogRecords: whole('records', 1),
    profiles: values.profile,
  }
  return splitByDeployment(
    plan,
    chosen('deployments', DEPLOYMENTS, (name) => name),
  )
}

function progress(text: string): void {
  const seconds = Math.round(performance.now() / 1_000)
  process.stderr.write(`${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, '0')} ${text}\n`)
}

async function prepareTools(plans: readonly Plan[]): Promise<Tools> {
  const before = values.before === undefined ? undefined : resolveCommit(values.before)
  // Download before entering the network namespace, which has no outside access.
  const libs = kafkaLibs(values.kafka)
  if (before !== undefined) await releasedMain(before)
  const needsLink = plans.some(({ deployment }) => deployment === 'production')
  if (needsLink) restartWithNetem()
  const classes = await classPath(libs)
  return {
    kafkaVersion: values.kafka,
    libs,
    classes,
    java: new JavaClients(classes),
    link: needsLink ? await Link.open(classes) : undefined,
    before,
    isUnbundled: values.profile !== undefined,
    backlogRecords: whole('records', 1),
  }
}

/** Warms up until `file` exists, and returns the time at which it appeared. */
async function warmUpAndWait(file: string, [first, ...later]: readonly Plan[], clusters: Clusters): Promise<number> {
  const appeared = waitForFile(file)
  if (first?.systems.includes('Kafka') === true) {
    const kafka = await clusters.get('Kafka', { nodes: first.nodes, flush: 'page cache' })
    await warmUpUntilFile(kafka, [first, ...later.filter(({ nodes }) => nodes === first.nodes)], {
      file,
      say: progress,
    })
  }
  progress(`waiting for ${file}`)
  return appeared
}

function save(results: readonly Result[]): void {
  writeFileSync(`${values.save}.new`, `${JSON.stringify(results)}\n`)
  renameSync(`${values.save}.new`, values.save)
}

async function measure(): Promise<readonly Result[]> {
  const plans = values.nodes.split(',').flatMap((nodes) => buildPlans(positive('nodes', nodes)))
  const warmUpSeconds = whole('warm-up', 0)
  const allowedMs = values.minutes === undefined ? Infinity : positive('minutes', values.minutes) * 60_000
  for (const directory of [dirname(values.save), values.profile ?? '.']) mkdirSync(directory, { recursive: true })
  const tools = await prepareTools(plans)
  progress(
    `takes about ${(sum(plans.map(minSeconds)) / 60).toFixed(1)} minutes plus the warm-up; results go to ${values.save}`,
  )

  const clusters = new Clusters(tools)
  const results: Result[] = []
  const stop = async (): Promise<void> => {
    tools.java.stop()
    tools.link?.close()
    await clusters.stop()
  }
  cleanAtSignal(stop)
  try {
    const file = values['wait-for']
    const lastMs = (file === undefined ? 0 : await warmUpAndWait(file, plans, clusters)) + allowedMs
    for (const [at, plan] of plans.entries()) {
      if (plan.nodes !== (plans[at - 1] ?? plan).nodes) await clusters.stop()
      const listener = { say: (text: string) => progress(`${plan.deployment}: ${text}`), save: () => save(results) }
      const comparison = new Comparison(plan, { tools, clusters }, listener)
      results.push(...comparison.results)
      const share = minSeconds(plan) / sum(plans.slice(at).map(minSeconds))
      const endMs = performance.now() + (lastMs - performance.now()) * share
      await comparison.run({ warmUpSeconds: warmUpSeconds / plans.length, endMs })
      save(results)
    }
  } finally {
    await stop()
  }
  return results
}

/** Returns true if every measurement succeeded. */
async function main(): Promise<boolean> {
  const results =
    values.from === undefined ? await measure() : (JSON.parse(readFileSync(values.from, 'utf8')) as Result[])
  say(tables(results))
  await new Promise((written) => process.stdout.write(values.json ? `${JSON.stringify(results)}\n` : '', written))
  return results
    .flatMap((result) => [result, ...Object.values(result.loads)])
    .every(({ failure }) => failure === undefined)
}

await exitWith(main())
