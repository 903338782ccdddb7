// Measures how much other workloads delay a small producer, on a model of a cloud disk.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorMessage } from '@millrace/base'
import { LAST_RELEASE } from '../../../harness/cluster/released-program.ts'
import { cleanAtSignal, exitWith, program } from '../../../harness/program.ts'
import { classPath, kafkaLibs } from '../java-clients.ts'
import { figure } from '../report.ts'
import { probedProgram } from '../systems.ts'
import { type DiskModel, DISKS } from './model-disk.ts'
import { type Neighbour, NEIGHBOURS, until } from './neighbours.ts'
import { type Measurement, type Result, tables } from './report.ts'
import { RECORD_BYTES, Site } from './site.ts'

const USAGE = `npm run e2e -- versus neighbours [options]

Measures the p99 of a producer of 100 small records a second beside other workloads, on a model of a cloud disk.
Needs root on Linux, kcat, gcc, pkg-config, libfuse3-dev and e2fsprogs, and for Kafka a JDK and Maven.

  --neighbours a,b    of ${NEIGHBOURS.map(({ name }) => name).join(', ')}; default all
  --systems a,b       of Millrace, before, Kafka-fsync, Kafka; default all
  --disks a,b         of cloud (3,000 IOPS, 125 MiB/s, 1 ms), fast (four times its rates), 5ms; default cloud
  --megabytes 1200    the size of a neighbour's topic; compaction takes half
  --rounds 1          timed runs of each neighbour, whose medians are reported
  --before COMMIT     the version of the system "before"; default ${LAST_RELEASE}
  --kafka 4.4.0       the version of Kafka, which is downloaded once
  --save FILE         saves the results as JSON after each neighbour; default .cache/neighbours.json
  --from FILE,FILE    measures nothing, and reports the results in these files; a later cell replaces an earlier one
  --json              prints the results as JSON, and all else to standard error`

const { values, say, whole } = program(USAGE, {
  neighbours: null,
  systems: null,
  disks: 'cloud',
  megabytes: '1200',
  rounds: '1',
  before: LAST_RELEASE,
  kafka: '4.4.0',
  save: join(import.meta.dirname, '../../../../../.cache/neighbours.json'),
  from: null,
  json: false,
})

const MILLRACE_LINES = ['log.dir.min.free.bytes=10000000']
const KAFKA_LINES = ['log.initial.task.delay.ms=100']
const SYSTEMS = [
  { name: 'Millrace', title: 'Millrace', kind: 'Millrace', lines: MILLRACE_LINES },
  { name: 'before', title: `Millrace ${values.before}`, kind: 'before', lines: MILLRACE_LINES },
  {
    name: 'Kafka-fsync',
    title: 'Kafka with fsync',
    kind: 'Kafka',
    lines: [...KAFKA_LINES, 'log.flush.interval.messages=1'],
  },
  { name: 'Kafka', title: 'Kafka without fsync', kind: 'Kafka', lines: KAFKA_LINES },
] as const
const RECORDS_PER_MEGABYTE = 1e6 / RECORD_BYTES
const WARM_UP_SHARE = 0.1

let running: AsyncDisposableStack | null = null
let topics = 0

function chosen<T extends { readonly name: string }>(
  option: 'neighbours' | 'systems' | 'disks',
  all: readonly T[],
): readonly T[] {
  const find = (wanted: string): T => {
    const found = all.find(({ name }) => name === wanted)
    if (found !== undefined) return found
    throw new Error(`--${option} ${wanted}: use some of ${all.map(({ name }) => name).join(', ')}`)
  }
  return values[option]?.split(',').map(find) ?? all
}

function progress(text: string): void {
  process.stderr.write(`${new Date(performance.now()).toISOString().slice(11, 19)} ${text}\n`)
}

/**
 * Returns the topic that the measured producer writes to. If the competing workload copies a replica between nodes, the
 * topic is replicated to both nodes. The producer then competes with the reads on one node and with the writes on the
 * other.
 */
function smallTopic({ needs }: Neighbour): string {
  return needs === 'second node' ? 'small-replicated' : 'small'
}

async function measureRound(site: Site, neighbour: Neighbour, megabytes: number): Promise<Measurement> {
  const topic = `bulk${++topics}`
  await site.client.admin.createTopic({ name: topic, assignments: [[1]] })
  try {
    using cleanup = new DisposableStack()
    await site.sync()
    const work = await neighbour.prepare({ site, topic, records: megabytes * RECORDS_PER_MEGABYTE, cleanup })
    await site.commandProducer({ name: 'start', topic: smallTopic(neighbour) })
    const startMs = performance.now()
    const amount = await work()
    const rate = (1000 * amount) / (performance.now() - startMs)
    const sorted = (await site.commandProducer({ name: 'stop', topic: smallTopic(neighbour) })).toSorted(
      (a, b) => a - b,
    )
    const quantile = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0
    return { sends: sorted.length, medianMs: quantile(0.5), p99Ms: quantile(0.99), maxMs: quantile(1), rate }
  } finally {
    await site.commandProducer({ name: 'stop', topic: smallTopic(neighbour) })
    await site.client.admin.deleteTopic(topic)
    await until(`the deletion of ${topic}`, () => site.segments(topic).length === 0)
  }
}

async function measureCell(site: Site, neighbour: Neighbour, result: Result): Promise<void> {
  const label = `${result.disk.name}, ${result.system}, ${neighbour.name}`
  try {
    await measureRound(site, neighbour, Math.ceil(result.megabytes * WARM_UP_SHARE))
    while (result.rounds.length < whole('rounds', 1)) {
      const round = await measureRound(site, neighbour, result.megabytes)
      result.rounds.push(round)
      const latencies = `median ${figure(round.medianMs)}, p99 ${figure(round.p99Ms)}, max ${figure(round.maxMs)} ms`
      progress(`${label}: ${latencies}${round.rate > 0 ? `; ${figure(round.rate)} ${neighbour.unit}` : ''}`)
    }
  } catch (error) {
    result.failure = errorMessage(error)
    progress(`${label} failed: ${result.failure}`)
  }
}

async function* measureSystem(
  { title, kind, lines }: (typeof SYSTEMS)[number],
  disk: DiskModel,
): AsyncIterable<Result> {
  const isKafka = kind === 'Kafka'
  const neighbours = chosen('neighbours', NEIGHBOURS).filter(
    ({ needs }) => !isKafka || (needs !== 'console' && needs !== 'bucket'),
  )
  if (neighbours.length === 0) return
  const megabytes = whole('megabytes', 1)
  progress(`${disk.name}, ${title}: starting`)
  const libs = isKafka ? kafkaLibs(values.kafka) : ''
  const classes = isKafka ? await classPath(libs) : ''
  const nodes = await probedProgram(kind, {
    libs,
    classes,
    kafkaVersion: values.kafka,
    before: values.before,
    isUnbundled: false,
  })
  await using cleanup = (running = new AsyncDisposableStack())
  const features = new Set(neighbours.map(({ needs }) => needs))
  const site = await Site.start(
    { program: nodes, lines, disk, features, records: megabytes * RECORDS_PER_MEGABYTE },
    cleanup,
  )
  for (const topic of new Set(neighbours.map(smallTopic))) {
    const configs = isKafka || !features.has('bucket') ? {} : { 'backup.enable': 'true' }
    await site.client.admin.createTopic({ name: topic, assignments: [topic === 'small' ? [1] : [1, 2]], configs })
    await site.commandProducer({ name: 'warm-up', topic })
  }
  for (const neighbour of neighbours) {
    const result: Result = { disk, megabytes, system: title, neighbour: neighbour.name, rounds: [] }
    await measureCell(site, neighbour, result)
    // After a signal, just wait: the program exits as soon as the cleanup is done.
    if (cleanup.disposed) await new Promise(() => {})
    yield result
  }
}

async function measure(): Promise<readonly Result[]> {
  const results: Result[] = []
  mkdirSync(dirname(values.save), { recursive: true })
  cleanAtSignal(async () => running?.disposeAsync())
  for (const disk of chosen('disks', DISKS))
    for (const system of chosen('systems', SYSTEMS))
      for await (const result of measureSystem(system, disk)) {
        results.push(result)
        writeFileSync(values.save, `${JSON.stringify(results)}\n`)
      }
  return results
}

function read(files: readonly string[]): readonly Result[] {
  const all = files.flatMap((file) => JSON.parse(readFileSync(file, 'utf8')) as Result[])
  const cellOf = ({ disk, megabytes, system, neighbour }: Result): string =>
    [disk.name, megabytes, system, neighbour].join()
  return [...new Map(all.map((result) => [cellOf(result), result])).values()]
}

/** Returns true if every measurement succeeded. */
async function main(): Promise<boolean> {
  const results = values.from === undefined ? await measure() : read(values.from.split(','))
  say(tables(results))
  await new Promise((written) => process.stdout.write(values.json ? `${JSON.stringify(results)}\n` : '', written))
  return results.every(({ failure }) => failure === undefined)
}

await exitWith(main())
