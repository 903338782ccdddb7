// Measures how much other workloads delay a small producer, on a model of a cloud disk.
import { errorMessage } from '@millrace/base'
import { LAST_RELEASE, millraceProgram } from '../../../harness/cluster/released-program.ts'
import { cleanAtSignal } from '../../../harness/program.ts'
import { benchmark } from '../../../harness/report/benchmark.ts'
import { formatNumber } from '../../../harness/report/result.ts'
import { percentile } from '../../../harness/report/statistics.ts'
import { OTHER_DURABILITY } from '../pairs.ts'
import { kafkaProgram } from '../systems.ts'
import { type Neighbor, NEIGHBORS } from './neighbors.ts'
import { RECORD_BYTES, type Shape, Site } from './site.ts'

const USAGE = `npm run bench -- neighbours [options]

Measures the p99 of a producer of 100 small records a second beside other workloads, on a model of a cloud disk.
Needs root on Linux, kcat, gcc, pkg-config, libfuse3-dev and e2fsprogs, and for Kafka a JDK and Maven.

  --neighbours a,b      of ${Object.keys(NEIGHBORS).join(', ')}; default all
  --systems a,b         of Millrace, Kafka-fsync, Kafka, before; default the first three
  --partitions 1,6,48   the first round tries each count, and the others repeat the one with the worst p99
  --rounds 3            the rounds whose median is reported
  --megabytes 480       the size of a neighbor's topic; compaction takes half
  --disk 3000,125,1000  the disk's IOPS, MiB/s and latency in microseconds; default those of an AWS gp3 volume
  --readahead 128       the disk's read_ahead_kb
  --before COMMIT       the version of the system "before"; default ${LAST_RELEASE}
  --kafka 4.4.0         the version of Kafka, which is downloaded once`

const bench = benchmark(USAGE, {
  neighbours: Object.keys(NEIGHBORS).join(),
  systems: 'Millrace,Kafka-fsync,Kafka',
  partitions: '1,6,48',
  rounds: '3',
  megabytes: '480',
  disk: '3000,125,1000',
  readahead: '128',
  before: LAST_RELEASE,
  kafka: '4.4.0',
})
const { values, say, whole, some } = bench

const MILLRACE_LINES = ['log.dir.min.free.bytes=10000000']
const KAFKA_LINES = ['log.initial.task.delay.ms=100']
const SYSTEMS = {
  Millrace: { title: 'Millrace', kind: 'Millrace', lines: MILLRACE_LINES },
  before: { title: `Millrace ${values.before}`, kind: 'before', lines: MILLRACE_LINES },
  'Kafka-fsync': { title: 'Kafka with fsync', kind: 'Kafka', lines: [...KAFKA_LINES, ...OTHER_DURABILITY.Kafka.lines] },
  Kafka: { title: 'Kafka without fsync', kind: 'Kafka', lines: KAFKA_LINES },
} as const

const systems = chosen('systems', SYSTEMS)
const neighbors: readonly Neighbor[] = chosen('neighbours', NEIGHBORS)
const records = (whole('megabytes', 10) * 1e6) / RECORD_BYTES
const shapes = values.partitions.split(',').map((count): Shape => ({ partitions: Number(count), records }))
const others = systems.some(({ kind }) => kind === 'Kafka') ? [`Apache Kafka ${values.kafka}`] : []
const add = bench.record('neighbours', 'Neighbor', others)
let running: AsyncDisposableStack | null = null

interface Measurement {
  readonly shape: Shape
  p99Ms: number
  megabytesPerSecond: number
}

function chosen<T extends object>(option: 'neighbours' | 'systems', all: T): readonly T[keyof T][] {
  return some(option, Object.keys(all)).map((name) => all[name as keyof T])
}

async function measureRound(site: Site, neighbor: Neighbor, shape: Shape): Promise<Measurement> {
  const topic = `small${neighbor.nodes.length}`
  const result = { shape, p99Ms: NaN, megabytesPerSecond: 0 }
  const timed = async (count: number, work: () => Promise<unknown>): Promise<void> => {
    await site.sync()
    await site.commandProducer({ name: 'start', topic })
    const startMs = performance.now()
    await work()
    result.megabytesPerSecond = (count * RECORD_BYTES) / 1000 / (performance.now() - startMs)
    result.p99Ms = percentile(await site.commandProducer({ name: 'stop', topic }), 99)
  }
  await neighbor.run({ site, shape, timed })
  const label = shape.records < records ? 'warm-up' : `partitions ${shape.partitions}`
  say(`${neighbor.title}, ${label}: ${formatNumber(result.p99Ms)} ms, ${formatNumber(result.megabytesPerSecond)} MB/s`)
  return result
}

/** Returns the rounds of the partition count that delays the producer most. */
async function measureWorst(site: Site, neighbor: Neighbor): Promise<readonly Measurement[]> {
  await measureRound(site, neighbor, { partitions: 6, records: records / 10 })
  const tried: Measurement[] = []
  for (const shape of neighbor === NEIGHBORS.nothing ? shapes.slice(0, 1) : shapes)
    tried.push(await measureRound(site, neighbor, shape))
  const worst = tried.reduce((a, b) => (b.p99Ms > a.p99Ms ? b : a))
  const rounds = [worst]
  while (rounds.length < whole('rounds', 1)) rounds.push(await measureRound(site, neighbor, worst.shape))
  return rounds
}

async function measureSystem({ title, kind, lines }: (typeof systems)[number]): Promise<void> {
  say(`Starting ${title}`)
  const version = kind === 'before' ? values.before : undefined
  const program = kind === 'Kafka' ? kafkaProgram(values.kafka) : await millraceProgram(version)
  await using cleanup = (running = new AsyncDisposableStack())
  const replicaSets = new Map(neighbors.map(({ nodes }) => [nodes.length, nodes]))
  const disk = [...values.disk.split(','), values.readahead]
  const nodes = Math.max(...replicaSets.keys())
  const site = await Site.start({ program, lines, disk, nodes, records, topics: shapes.length }, cleanup)
  // Fill these topics first, so that the producer's warm-up pushes their last records out of the node's own cache.
  if (neighbors.includes(NEIGHBORS.replay) || nodes > 1) for (const shape of shapes) await site.uncachedTopic(shape)
  for (const [count, replicas] of replicaSets) {
    await site.client.admin.createTopic({ name: `small${count}`, assignments: [replicas] })
    await site.commandProducer({ name: 'warm-up', topic: `small${count}` })
  }
  for (const neighbor of neighbors)
    for (const { p99Ms, megabytesPerSecond } of await measureWorst(site, neighbor)) {
      add(neighbor.title, title, p99Ms, 'ms')
      if (megabytesPerSecond > 0) add(`${neighbor.title}: its rate`, title, megabytesPerSecond, 'MB/s')
    }
}

let isOk = true
let stopping: Promise<void> | undefined
cleanAtSignal(async () => (stopping = running?.disposeAsync()))
for (const system of systems)
  await measureSystem(system).catch(async (error: unknown) => {
    // After a signal, just wait: the program exits as soon as the cleanup is done.
    if (stopping !== undefined) await new Promise(() => {})
    isOk = false
    say(`${system.title} failed: ${errorMessage(error)}`)
  })
await bench.finish(isOk)
