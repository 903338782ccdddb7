// Measures what TLS costs a node: the same clients write and read with and without it, on Apache Kafka and on Millrace in turns.
// Takes some minutes. Needs Linux, Java and KAFKA_LIBS.
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createCa } from '@millrace/certificates'
import { createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { median } from '../../harness/cluster/members/pauses.ts'
import { cpuMs } from '../../harness/cluster/proc.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { consume, produce, type Target } from '../versus/load.ts'
import { linesOf, nodeProgram } from '../versus/systems.ts'
import { program } from '../../harness/program.ts'

const USAGE = `npm run bench:tls -- [--rounds 3] [--records 500000]

Prints what TLS costs one node of Apache Kafka and of Millrace: the median of the processor times, and the highest speed, because other programs can only
make a round slower. Before the rounds each node writes and reads twice as many records as in one. Needs Linux, Java, and KAFKA_LIBS=<directory of Apache Kafka's jars>.`
const RECORD_BYTES = 1_000
const PARTITIONS = 6
const SETUP = { nodes: 1, flush: 'page cache' } as const
/** Java is slow to start on a busy machine. */
const START_MS = 300_000

const PHASES = ['produce', 'consume'] as const

interface Cost {
  readonly cpuSecondsPerGb: number
  readonly recordsPerSecond: number
}
type Round = Readonly<Record<(typeof PHASES)[number], Cost>>

/** One of the columns of the table. */
interface Column {
  readonly title: string
  readonly cluster: ProcessCluster
  readonly target: Target
  readonly rounds: Round[]
}

/** Starts a node that can be reached with and without TLS. */
async function start(system: 'Kafka' | 'Millrace'): Promise<readonly Column[]> {
  const cluster = await ProcessCluster.prepare(SETUP.nodes, linesOf(system, SETUP), nodeProgram(system))
  try {
    const node = cluster.node(1)
    const secure = await addTls(cluster)
    node.start()
    await node.listening(START_MS)
    await cluster.startAll()
    return [
      { title: `${system}, plain`, cluster, target: cluster, rounds: [] },
      { title: `${system}, TLS`, cluster, target: secure, rounds: [] },
    ]
  } catch (error) {
    await cluster.stop()
    throw error
  }
}

async function addTls(cluster: ProcessCluster): Promise<Target> {
  const { port, peerPort, configFile } = cluster.node(1)
  const [securePort] = await freePorts(1)
  const ca = createCa({ name: 'Benchmark' })
  const { certificate, key } = ca.issue({ name: 'node-1', hosts: ['127.0.0.1'] })
  const file = (name: string, content: string): string => {
    const path = join(cluster.directory, name)
    writeFileSync(path, content)
    return path
  }
  const clients = `PLAINTEXT://127.0.0.1:${port},TLS://127.0.0.1:${securePort}`
  const lines = [
    `listeners=${clients},CONTROLLER://127.0.0.1:${peerPort}`,
    `advertised.listeners=${clients}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TLS:SSL,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name=PLAINTEXT',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${file('node.pem', key + certificate)}`,
    'listener.name.tls.ssl.client.auth=none',
  ]
  appendFileSync(configFile, `${lines.join('\n')}\n`)
  const truststore = file('authority.pem', ca.certificate)
  const settings = ['security.protocol=SSL', 'ssl.truststore.type=PEM', `ssl.truststore.location=${truststore}`]
  return { bootstrap: [`127.0.0.1:${securePort}`], clientConfig: file('client.properties', settings.join('\n')) }
}

/** Writes and reads a topic. */
async function measure({ cluster, target }: Column, records: number): Promise<Round> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  const topic = `tls-${Date.now()}`
  await client.admin.createTopic({ name: topic, partitions: PARTITIONS, replicationFactor: 1 })
  const { pid } = cluster.node(1)
  const costOf = async (work: Promise<number>): Promise<Cost> => {
    const before = cpuMs(pid)
    const recordsPerSecond = await work
    return { recordsPerSecond, cpuSecondsPerGb: ((cpuMs(pid) - before) * 1e6) / (records * RECORD_BYTES) }
  }
  const written = produce(target, { topic, records, recordBytes: RECORD_BYTES, rate: null })
  const round = {
    produce: await costOf(written.then(({ recordsPerSecond }) => recordsPerSecond)),
    consume: await costOf(consume(target, topic, records)),
  }
  await client.admin.deleteTopic(topic)
  return round
}

function progress(name: string, { title }: Column, round: Round): void {
  const texts = PHASES.map((phase) => {
    const { cpuSecondsPerGb, recordsPerSecond } = round[phase]
    return `${phase} ${(recordsPerSecond / 1_000).toFixed(0)} k/s, ${cpuSecondsPerGb.toFixed(2)} CPU s per GB`
  })
  process.stderr.write(`${name}, ${title}: ${texts.join('; ')}\n`)
}

function table(columns: readonly Column[]): string {
  const rows = PHASES.flatMap((phase) => {
    const costs = columns.map(({ rounds }) => rounds.map((round) => round[phase]))
    const cpu = costs.map((own) => median(own.map(({ cpuSecondsPerGb }) => cpuSecondsPerGb)).toFixed(1))
    const speeds = costs.map((own) => Math.max(...own.map(({ recordsPerSecond }) => recordsPerSecond)) / 1_000)
    return [
      [`${phase}, CPU of the node: s per GB`, ...cpu],
      [`${phase}: thousand/s`, ...speeds.map((speed) => speed.toFixed(0))],
    ]
  })
  return markdownTable(['', ...columns.map(({ title }) => title)], rows)
}

async function main(rounds: number, records: number): Promise<void> {
  await using started = new AsyncDisposableStack()
  const columns: Column[] = []
  for (const system of ['Kafka', 'Millrace'] as const) {
    const own = await start(system)
    started.defer(async () => own[0]?.cluster.stop())
    columns.push(...own)
  }
  // Java and V8 compile what runs often.
  for (const column of columns) progress('warm-up', column, await measure(column, 2 * records))
  for (let count = 1; count <= rounds; count++)
    for (const column of columns) {
      const round = await measure(column, records)
      progress(`round ${count}`, column, round)
      column.rounds.push(round)
    }
  process.stdout.write(`${table(columns)}\n`)
}

const { values } = program(USAGE, {
  rounds: '3',
  records: '500000',
})
await main(Number(values.rounds), Number(values.records))
