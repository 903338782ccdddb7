// Measures the latency of a small producer during routine work: deletions, new connections and new partitions. Takes
// three minutes for each round and system. Needs Linux, a JDK and Maven.
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { millraceProgram } from '../../../harness/cluster/released-program.ts'
import { cleanAtSignal } from '../../../harness/program.ts'
import { benchmark } from '../../../harness/report/benchmark.ts'
import { FILE_SYSTEM_USAGE, useFileSystem } from '../file-system.ts'
import { JavaClients, kafkaLibs } from '../java-clients.ts'
import { QUICK_PROBE } from '../loads.ts'
import { MeasuredCluster } from '../measured-cluster.ts'
import { kafkaProgram, type System } from '../systems.ts'
import { EVENTS } from './events.ts'

const USAGE = `npm run bench -- routine [options]

  --with-kafka     also measures Apache Kafka, after a warm-up of a minute
  --kafka 4.4.0    the version of Kafka and its clients, which is downloaded once
  --before SOURCE  also measures an installed checkout or a commit of Millrace
${FILE_SYSTEM_USAGE}
  --rounds 1       each round has a new cluster`
const bench = benchmark(USAGE, { 'with-kafka': false, kafka: '4.4.0', before: null, 'file-system': null, rounds: '1' })
const { values, say, whole } = bench
if (bench.isPublishing && values.before !== undefined) throw new Error('--before is never published: omit --publish')

const libs = kafkaLibs(values.kafka)
const systems: System[] = [{ name: 'Millrace', program: await millraceProgram() }]
if (values.before !== undefined) systems.push({ name: 'before', program: await millraceProgram(values.before) })
if (values['with-kafka']) systems.push({ name: 'Kafka', program: kafkaProgram(values.kafka) })
const conditions = useFileSystem(values['file-system'])
const resultName = values['file-system'] === undefined ? 'routine' : `routine-${values['file-system']}`
const add = bench.record(resultName, 'p99 during', values['with-kafka'] ? [`Apache Kafka ${values.kafka}`] : [])
let running: AsyncDisposableStack | undefined
cleanAtSignal(async () => running?.disposeAsync())

async function measure(system: System): Promise<void> {
  await using cleanup = (running = new AsyncDisposableStack())
  const cluster = await MeasuredCluster.prepare(system, cleanup.use(new JavaClients(libs)), cleanup)
  const { processes } = cluster
  await processes.startAll()
  const site = { client: cleanup.use(createClient({ bootstrap: processes.bootstrap })), port: processes.node(1).port }
  await cluster.window(QUICK_PROBE, system.name === 'Kafka' ? 60 : 10)
  for (const { title, seconds, prepare, run } of EVENTS) {
    say(`${system.name}: ${title}`)
    await prepare?.(site)
    cluster.sync()
    const [{ p99Ms }] = await Promise.all([cluster.window(QUICK_PROBE, seconds), sleep(1_000).then(() => run(site))])
    add(title, [system.name, ...conditions].join(', '), p99Ms, 'ms')
  }
}

for (let round = whole('rounds', 1); round > 0; round--) for (const system of systems) await measure(system)
await bench.finish()
