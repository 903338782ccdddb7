// Gives the same random records to Kafka Streams and to our library, and compares the results of fourteen topologies.
// Takes some minutes. Needs Java 17 and Maven.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { isMainThread, parentPort, threadId, Worker, workerData } from 'node:worker_threads'
import { compare, type Recording, RULES } from '../../../../packages/sdk/streams/test/kafka-streams/comparison.ts'
import { program } from '../../harness/program.ts'
import { inParallel } from '../../harness/batches.ts'

const USAGE = `npm run e2e -- streams-results [--records 100000] [--seed N] [--topology "left join"]
Needs Java 17 and Maven, which downloads Kafka Streams once.`
const { whole, some } = program(USAGE, {
  records: '100000',
  seed: String(Date.now() % 100_000),
  topology: null,
})

const VERSION = '4.3.1'
const ROOT = join(import.meta.dirname, '../../../..')
const RECORDER = join(ROOT, 'packages/sdk/streams/test/kafka-streams/Recordings.java')
const CACHE = join(ROOT, '.cache/kafka-streams')
/** The maximum number of differences printed per topology. */
const SHOWN = 5

/** The directory with the jars of Kafka Streams and its test driver. */
function libraries(): string {
  const directory = join(CACHE, VERSION)
  if (existsSync(directory)) return directory
  const unfinished = `${directory}.${process.pid}`
  mkdirSync(unfinished, { recursive: true })
  try {
    const id = '<groupId>millrace</groupId><artifactId>streams-results</artifactId><version>1</version>'
    const driver = `<groupId>org.apache.kafka</groupId><artifactId>kafka-streams-test-utils</artifactId><version>${VERSION}</version>`
    const dependencies = `<dependencies><dependency>${driver}</dependency></dependencies>`
    const pom = join(unfinished, 'pom.xml')
    writeFileSync(pom, `<project><modelVersion>4.0.0</modelVersion>${id}${dependencies}</project>\n`)
    const args = ['-q', '-B', '-f', pom, 'dependency:copy-dependencies', `-DoutputDirectory=${unfinished}`]
    execFileSync('mvn', args, { stdio: ['ignore', 2, 2] })
    renameSync(unfinished, directory)
  } finally {
    rmSync(unfinished, { recursive: true, force: true })
  }
  return directory
}

interface Job {
  readonly topology: string
  readonly seed: string
  readonly records: string
}

/** Runs Kafka Streams on random records, and returns its results. */
function record({ topology, seed, records }: Job): Recording {
  const file = join(CACHE, `results-${process.pid}-${threadId}.json`)
  try {
    const output = openSync(file, 'w')
    const args = ['-Xmx2g', '-cp', `${libraries()}/*`, RECORDER, seed, records, topology]
    execFileSync('java', args, { stdio: ['ignore', output, 'pipe'] })
    closeSync(output)
    const recordings = JSON.parse(readFileSync(file, 'utf8')) as Readonly<Record<string, Recording>>
    return recordings[topology] as Recording
  } finally {
    rmSync(file, { force: true })
  }
}

/** Lines that only one of the two lists has. */
function differences(ours: readonly string[], theirs: readonly string[]): string[] {
  const left = new Map<string, number>()
  for (const line of ours) left.set(line, (left.get(line) ?? 0) + 1)
  for (const line of theirs) left.set(line, (left.get(line) ?? 0) - 1)
  const found = [...left].filter(([, count]) => count !== 0)
  return found.map(([one, count]) => `${count > 0 ? 'only here' : 'only Kafka Streams'}: ${one}`)
}

interface Verdict {
  readonly isEqual: boolean
  readonly text: string
}

function compareOne(job: Job): Verdict {
  const { topology } = job
  const startMs = performance.now()
  const recording = record(job)
  const recordedMs = performance.now()
  const { ours, theirs } = compare(topology, recording)
  const different = differences(ours, theirs)
  const isEqual = different.length === 0 && ours.every((result, at) => result === theirs[at])
  const verdict = isEqual ? 'equal' : `DIFFERENT: ${different.length}, or their order`
  const seconds = [recordedMs - startMs, performance.now() - recordedMs].map((ms) => (ms / 1000).toFixed())
  const columns = [topology.padEnd(20), String(theirs.length).padStart(8), ' results  ', verdict.padEnd(8)]
  const line = `${columns.join('')}${seconds[0]} s with Kafka Streams, ${seconds[1]} s here`
  return { isEqual, text: [line, ...different.slice(0, SHOWN).map((difference) => `  ${difference}`)].join('\n') }
}

async function inThread(job: Job): Promise<boolean> {
  const worker = new Worker(import.meta.filename, { workerData: job })
  const [{ isEqual, text }] = (await once(worker, 'message')) as [Verdict]
  process.stdout.write(`${text}\n`)
  return isEqual
}

async function main(): Promise<boolean> {
  const [seed, records] = [`${whole('seed', 0)}`, `${whole('records', 1)}`]
  process.stdout.write(`${records} records for each topology, seed ${seed}\n`)
  libraries()
  let good = true
  await inParallel(some('topology', Object.keys(RULES)), availableParallelism(), async (topology) => {
    good = (await inThread({ topology, seed, records })) && good
  })
  return good
}

// oxlint-disable-next-line unicorn/require-post-message-target-origin -- Only windows of browsers have one.
if (!isMainThread) parentPort?.postMessage(compareOne(workerData as Job))
else process.exitCode = (await main()) ? 0 : 1
