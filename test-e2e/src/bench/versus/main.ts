// Compares Millrace with Apache Kafka or with another checkout, in alternating windows. Takes about 70 minutes. Needs
// Linux, a JDK and Maven.
import { millraceProgram } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { benchmark, type Recorder } from '../../harness/report/benchmark.ts'
import { killNode, sickenNode } from './faults.ts'
import { FILE_SYSTEM_USAGE, useFileSystem } from './file-system.ts'
import { JavaClients, kafkaLibs } from './java-clients.ts'
import { type Load, LOADS, PROBE } from './loads.ts'
import { MeasuredCluster, type Window } from './measured-cluster.ts'
import { OTHER_DURABILITY, PAIRS, type Product } from './pairs.ts'
import { kafkaProgram, type System } from './systems.ts'
import { StillColdError, Turns } from './turns.ts'

const NAMES = ['failover', 'sick', ...Object.keys(LOADS)]
const DEFAULT_LOADS = 'failover,bulk,large,lz4,one-by-one,ramp,commits'
const USAGE = `npm run bench -- versus [options]

  --loads a,b      of ${NAMES.join(', ')}
                   (default: ${DEFAULT_LOADS})
  --kafka 4.4.0    the version of Kafka and its clients, which is downloaded once
  --no-kafka       runs no Kafka cluster
  --defaults       runs neither Millrace without fsync nor Kafka with fsync
  --tls            clients and nodes connect with TLS
${FILE_SYSTEM_USAGE}
  --before SOURCE  also measures an installed checkout or a commit of Millrace; its figures are never published
  --seconds 5      the length of a window; a step of the ramp takes half of it
  --rounds 3       the timed windows of each system in each load
  --warm-up 300    the seconds that a load waits for Kafka's JIT compilers before it goes on without Kafka
  --cold           counts cold windows too, for a quick trial`
const bench = benchmark(USAGE, {
  loads: DEFAULT_LOADS,
  kafka: '4.4.0',
  'no-kafka': false,
  defaults: false,
  tls: false,
  'file-system': null,
  before: null,
  seconds: '5',
  rounds: '3',
  'warm-up': '300',
  cold: false,
})
const { values, say, whole } = bench
const [names, seconds, rounds] = [bench.some('loads', NAMES), whole('seconds', 1), whole('rounds', 1)]
const warmUpSeconds = values.cold ? null : whole('warm-up', 1)
if (bench.isPublishing && (values.cold || values['no-kafka']))
  throw new Error('--publish needs warm windows of Kafka: omit --cold and --no-kafka')

if (names.includes('sick') && (values.tls || values['file-system'] !== undefined))
  throw new Error('--loads sick runs only without --tls and --file-system')

const libs = kafkaLibs(values.kafka)
/** The systems with their default durability. Faults and the ramp measure only these. */
const products: (System & { readonly name: Product })[] = [{ name: 'Millrace', program: await millraceProgram() }]
if (values.before !== undefined) products.push({ name: 'before', program: await millraceProgram(values.before) })
if (!values['no-kafka']) products.push({ name: 'Kafka', program: kafkaProgram(values.kafka) })
const variants = values.defaults ? [] : products.map((product) => ({ ...product, ...OTHER_DURABILITY[product.name] }))
const isProduct = (name: string): boolean => name in OTHER_DURABILITY

/** What distinguishes the rows of this run from those of a default run. */
const conditions = [...(values.tls ? ['TLS'] : []), ...useFileSystem(values['file-system'])]

const throughput = comparison('kafka-throughput', 'Throughput')
const cpu = comparison('kafka-cpu', 'CPU time per record or commit')
const disk = comparison('kafka-disk', 'Bytes written per byte produced')
const footprint = comparison('kafka-footprint', 'Measure')
const sickness = comparison('kafka-sick-node', 'Seconds since the first pause')
const ratios = bench.details('versus-ratios', 'Millrace as a multiple of the other system')
let running: AsyncDisposableStack | undefined
cleanAtSignal(async () => running?.disposeAsync())

function comparison(name: string, heading: string): Recorder {
  const add = bench.record(name, heading, values['no-kafka'] ? [] : [`Apache Kafka ${values.kafka}`])
  const addBefore = bench.details(`${name}-before`, heading)
  return (row, system, ...figure) =>
    (bench.isPublishing && system.startsWith('before') ? addBefore : add)(
      [row, ...conditions].join(', '),
      system,
      ...figure,
    )
}

function prepare(system: System, java: JavaClients, cleanup: AsyncDisposableStack): Promise<MeasuredCluster> {
  return MeasuredCluster.prepare({ ...system, usesTls: values.tls }, java, cleanup)
}

async function measureFailover(system: System, victim: number): Promise<void> {
  await using cleanup = (running = new AsyncDisposableStack())
  const cluster = await prepare(system, cleanup.use(new JavaClients(libs)), cleanup)
  const startMs = performance.now()
  await cluster.processes.startAll()
  footprint('Startup', system.name, (performance.now() - startMs) / 1_000, 's')
  footprint('Write pause when a node is killed', system.name, await killNode(cluster, victim), 's')
}

async function startClusters(
  systems: readonly System[],
  cleanup: AsyncDisposableStack,
  shared?: JavaClients,
): Promise<MeasuredCluster[]> {
  const clusters: MeasuredCluster[] = []
  for (const system of systems) {
    say(`Starting ${system.name}`)
    const cluster = await prepare(system, shared ?? cleanup.use(new JavaClients(libs)), cleanup)
    await cluster.processes.startAll()
    clusters.push(cluster)
  }
  return clusters
}

/** The load is so light that the systems run at the same time. */
async function measureSickness(victim: number): Promise<void> {
  await using cleanup = (running = new AsyncDisposableStack())
  const clusters = await startClusters(products, cleanup)
  await Promise.all(clusters.map((cluster) => cluster.window(PROBE, 2 * seconds)))
  const timelines = await Promise.all(clusters.map((cluster) => sickenNode(cluster, victim)))
  for (const [at, { name }] of clusters.entries())
    for (const [second, latencyMs] of timelines[at] ?? []) sickness(`${second}`, name, latencyMs, 'ms')
}

function recordRound(load: Load, windows: ReadonlyMap<string, Window>): void {
  for (const name of new Set(Object.values(PAIRS).flat())) {
    const window = windows.get(name)
    if (window === undefined) continue
    throughput(load.title, name, window.perSecond, '/s')
    cpu(load.title, name, window.cpuUs, 'µs')
    if (load.rate === 0 && load.step.startsWith('send')) disk(load.title, name, window.amplification)
    if (load === LOADS.bulk && isProduct(name))
      footprint('Memory of three nodes under load', name, window.residentMb, 'MB')
  }
  for (const [title, pair] of Object.entries(PAIRS)) {
    const [own, other] = pair.map((name) => windows.get(name))
    if (own === undefined || other === undefined) continue
    ratios(`${title}: ${load.title}`, 'Speed', own.perSecond / other.perSecond)
    ratios(`${title}: ${load.title}`, 'CPU time', own.cpuUs / other.cpuUs)
    ratios(`${title}: ${load.title}`, 'p99', own.p99Ms / other.p99Ms)
  }
}

/** Returns false if a cluster was left out because it stayed cold. */
async function compare(load: Load, all: readonly MeasuredCluster[]): Promise<boolean> {
  const isRamp = load === LOADS.ramp
  const clusters = all.filter(({ name }) => !isRamp || isProduct(name))
  const cold = new Set<MeasuredCluster>()
  const turns = new Turns(load, isRamp ? seconds / 2 : seconds, warmUpSeconds)
  for (const cluster of clusters) if (!cluster.name.startsWith('Kafka')) await turns.warmUpV8(cluster)
  // Round 0 is not timed. The order alternates, so that a drift in the machine's speed favours no system.
  for (let round = isRamp ? 1 : 0; round <= rounds; round++) {
    say(`${load.title}: ${round === 0 ? 'warm-up' : `round ${round} of ${rounds}`}`)
    const windows = new Map<string, Window>()
    for (const cluster of round % 2 === 0 ? clusters.toReversed() : clusters) {
      if (cold.has(cluster)) continue
      cluster.sync()
      try {
        if (isRamp) throughput(load.title, cluster.name, await turns.highestRate(cluster), '/s')
        else windows.set(cluster.name, await turns.warmWindow(cluster))
      } catch (error) {
        if (!(error instanceof StillColdError)) throw error
        say(`Left out of "${load.title}": ${error.message}`)
        cold.add(cluster)
      }
    }
    if (round > 0 && !isRamp) recordRound(load, windows)
  }
  return cold.size === 0
}

/** Returns false if a cluster was left out of a load. */
async function compareAll(loads: readonly Load[]): Promise<boolean> {
  await using cleanup = (running = new AsyncDisposableStack())
  const systems = [...products, ...(loads.some((load) => load !== LOADS.ramp) ? variants : [])]
  const clusters = await startClusters(systems, cleanup, cleanup.use(new JavaClients(libs)))
  // The JIT compilers see all producers early, because a new branch would later invalidate their work.
  for (const load of loads.filter(({ step, readers }) => step.startsWith('send') && readers === 0).toReversed())
    for (const cluster of clusters) await cluster.window(load, 1)
  let isComplete = true
  for (const load of loads) if (!(await compare(load, clusters))) isComplete = false
  return isComplete
}

for (let round = 0; round < rounds; round++) {
  if (names.includes('failover')) for (const system of products) await measureFailover(system, (round % 3) + 1)
  if (names.includes('sick')) await measureSickness((round % 3) + 1)
}
const loads = Object.entries(LOADS).flatMap(([name, load]) => (names.includes(name) ? [load] : []))
await bench.finish(loads.length === 0 || (await compareAll(loads)))
