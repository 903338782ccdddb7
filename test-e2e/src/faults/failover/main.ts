// Kills the leader's process several times while a client writes. Reports lost records and the time without
// acknowledgements. The first half of the run uses kafkajs, and the second librdkafka. Takes some minutes. Needs kcat
// for the second half.
import { availableParallelism, loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { median } from '../../harness/report/statistics.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import {
  compare,
  hasKcat,
  KafkaJsWriter,
  KcatWriter,
  longestGap,
  type NumberedWriter,
  progress,
} from '../../harness/cluster/clients/writers.ts'

const USAGE = `npm run e2e -- failover [KILLS] [--client kafkajs|librdkafka] [--json]

Kills the leader's process KILLS times (default 10) while a client writes with acks=all: first kafkajs, then librdkafka with its default
settings, started through kcat. With librdkafka the next kill follows ten seconds after the restart of a node.`

type ClientName = 'kafkajs' | 'librdkafka'
const CLIENTS: readonly ClientName[] = ['kafkajs', 'librdkafka']

/**
 * The wait between restarting a node and the next kill. The restarted node often becomes the next leader, and
 * librdkafka can take ten seconds to reconnect to it (`reconnect.backoff.max.ms`). The wait keeps that backoff out of
 * the measured failover time.
 */
const REST_MS: Readonly<Record<ClientName, number>> = { kafkajs: 0, librdkafka: 10_000 }
const NO_KCAT = 'librdkafka is tested with kcat, which is not installed (apt install kcat, brew install kcat)'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    client: { type: 'string' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

interface Kill {
  readonly leader: number
  /** The longest time without an acknowledgement. */
  readonly pauseMs: number
}

interface Run {
  readonly client: ClientName
  readonly good: boolean
  readonly kills: readonly Kill[]
  readonly medianMs: number
  readonly worstMs: number
  readonly acknowledged: number
  readonly readBack: number
  readonly reader: string
  readonly lost: number
  /** Records whose delivery the client reported as failed. */
  readonly givenUp: number
  readonly repeated: number
  readonly outOfOrder: number
  /** The load average of the last minute. */
  readonly load: number
}

/** Prints progress. With --json, standard output has only the report. */
function say(text: string): void {
  ;(values.json ? process.stderr : process.stdout).write(`${text}\n`)
}

async function writerOf(client: ClientName, cluster: Cluster): Promise<NumberedWriter> {
  if (client === 'kafkajs') return new KafkaJsWriter(cluster.bootstrap, client).start()
  return new KcatWriter(cluster.bootstrap, client, {})
}

/** Waits until all replicas are in sync, and returns the leader. */
async function steadyLeader({ admin }: Client, topic: string, replicas: number): Promise<number> {
  for (const endMs = performance.now() + 60_000; ;) {
    const [partition] = (await admin.describeTopic(topic)).partitions
    if (partition !== undefined && partition.leader >= 0 && partition.isr.length === replicas) return partition.leader
    if (performance.now() > endMs)
      throw new Error(`after 60 s only these replicas are in sync: ${partition?.isr.join(', ')}`)
    await sleep(50)
  }
}

async function killLeader(cluster: Cluster, admin: Client, writer: NumberedWriter, topic: string): Promise<Kill> {
  await progress(writer, 20, 60_000)
  const leader = await steadyLeader(admin, topic, cluster.nodes.length)
  const killedAt = performance.now()
  await cluster.node(leader).kill('SIGKILL')
  await progress(writer, 20, 60_000)
  const pauseMs = Math.round(longestGap(writer, killedAt))
  say(`kill ${String(leader).padStart(2)}: no acknowledgement for ${pauseMs} ms`)
  await cluster.node(leader).start()
  return { leader, pauseMs }
}

async function tryClient(cluster: Cluster, name: ClientName, count: number): Promise<Run> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({
    name,
    partitions: 1,
    replicationFactor: 3,
    configs: { 'min.insync.replicas': '2' },
  })
  const writer = await writerOf(name, cluster)
  const kills: Kill[] = []
  while (kills.length < count) {
    if (kills.length > 0) await sleep(REST_MS[name])
    kills.push(await killLeader(cluster, client, writer, name))
  }
  await writer.stop()
  await steadyLeader(client, name, cluster.nodes.length)
  const { values: read, reader } = await readBack(cluster.bootstrap, name, 0)
  const { lost, repeated, outOfOrder } = compare(writer.acknowledged, read, writer.prefix)
  const pauses = kills.map(({ pauseMs }) => pauseMs)
  // The kafkajs writer resends failed records, so it never gives up on one. The kcat writer cannot resend, because kcat
  // does not say which record failed.
  const givenUp = name === 'kafkajs' ? 0 : writer.failures
  return {
    client: name,
    good: lost.length === 0 && givenUp === 0 && (outOfOrder === 0 || !writer.ordered),
    kills,
    medianMs: median(pauses),
    worstMs: Math.max(0, ...pauses),
    acknowledged: writer.acknowledged.length,
    readBack: read.length,
    reader,
    lost: lost.length,
    givenUp,
    repeated,
    outOfOrder,
    load: Math.round((loadavg()[0] as number) * 10) / 10,
  }
}

const ORDER: Readonly<Record<ClientName, string>> = {
  kafkajs: 'by first occurrence',
  librdkafka: 'by first occurrence; only enable.idempotence=true keeps the order of retries',
}

function report(run: Run): void {
  say(
    [
      `acknowledged ${run.acknowledged}`,
      `read back    ${run.readBack} (by ${run.reader})`,
      `lost         ${run.lost}`,
      ...(run.givenUp === 0 ? [] : [`given up     ${run.givenUp}`]),
      `repeated     ${run.repeated} (retries without idempotence may cause duplicates)`,
      `out of order ${run.outOfOrder} (${ORDER[run.client]})`,
      `unavailable  median ${run.medianMs} ms, worst ${run.worstMs} ms`,
      `load         ${run.load} on ${availableParallelism()} processors`,
      '',
    ].join('\n'),
  )
}

/**
 * Hides Node's warnings about negative timeouts. kafkajs sets such a timeout whenever it is not being throttled by a
 * broker.
 */
function silenceTimersOfKafkajs(): void {
  process.removeAllListeners('warning')
  process.on('warning', (warning) => {
    if (warning.name !== 'TimeoutNegativeWarning') process.stderr.write(`${warning.stack ?? warning.message}\n`)
  })
}

async function main(clients: readonly ClientName[], kills: number): Promise<boolean> {
  const runs: Run[] = []
  const cluster = await startCluster(3)
  let good = false
  try {
    for (const client of clients) {
      say(`${client}: three processes, ${kills} kills of the leader`)
      const run = await tryClient(cluster, client, kills)
      runs.push(run)
      report(run)
    }
    good = runs.every((run) => run.good)
  } finally {
    await cluster.close({ keep: !good })
  }
  if (values.json) process.stdout.write(`${JSON.stringify({ good, runs })}\n`)
  return good
}

/** Returns the requested clients that are installed, or an exit code if there are none. */
function chosen(): readonly ClientName[] | number {
  const named = CLIENTS.filter((name) => values.client === undefined || values.client === name)
  if (named.length === 0) {
    process.stderr.write(`${USAGE}\n`)
    return 2
  }
  if (!named.includes('librdkafka') || hasKcat()) return named
  process.stderr.write(`${NO_KCAT}${named.length > 1 ? '; testing only kafkajs' : ''}\n`)
  return named.length > 1 ? ['kafkajs'] : 1
}

/** Returns the exit code. */
async function start(): Promise<number> {
  if (values.help) {
    process.stdout.write(`${USAGE}\n`)
    return 0
  }
  const kills = Number(positionals[0] ?? 10)
  if (!Number.isInteger(kills) || kills < 1 || positionals.length > 1) {
    process.stderr.write(`${USAGE}\n`)
    return 2
  }
  const clients = chosen()
  if (typeof clients === 'number') return clients
  return (await main(clients, kills)) ? 0 : 1
}

silenceTimersOfKafkajs()
process.exitCode = await start()
process.exit()
