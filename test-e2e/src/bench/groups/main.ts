// Measures heartbeats, latencies, CPU and memory of three nodes with a thousand groups of ten members, in both group protocols.
// Takes some minutes.
import { spawnSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import type { RawMember, RawMemberOptions } from './raw-member.ts'
import { HeartbeatStats } from './heartbeat-stats.ts'
import { cpuMs, descriptors, hasProc, residentBytes } from '../../harness/cluster/proc.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- groups [--groups 1000] [--members 10] [--seconds 30] [--heartbeat-ms 3000] [--protocol classic|consumer] [--json]
Members of the classic protocol send a heartbeat every --heartbeat-ms. In the new protocol the coordinator sets the interval.`
const { values, say } = program(USAGE, {
  groups: '1000',
  members: '10',
  seconds: '30',
  'heartbeat-ms': '3000',
  protocol: ['classic', 'consumer'],
  'join-seconds': '120',
  json: false,
})

const TOPIC = 'many-groups'
/** Files that are needed in addition to the connections of members. */
const SPARE_FILES = 1_000
const OPEN_AT_ONCE = 100
const SETTLE_MS = 5_000

interface NodeCost {
  readonly node: number
  /** In percent of one core. */
  readonly cpu: number
  readonly residentMb: number
  readonly descriptors: number
}

interface Run {
  readonly protocol: string
  readonly members: number
  /** The time from the first connection until all members had a partition. */
  readonly joinedMs: number
  /** The number of heartbeats completed during this time. */
  readonly heartbeatsToJoin: number
  readonly heartbeats: number
  readonly perSecond: number
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number }
  /** Errors during the measurement, when none are expected. */
  readonly errors: Readonly<Record<string, number>>
  readonly steady: number
  readonly nodes: readonly NodeCost[]
  readonly idle: readonly NodeCost[]
}

async function coordinators(client: Client, groups: readonly string[]): Promise<Map<string, number>> {
  const described = await client.admin.groups.describe(groups)
  return new Map(described.map(({ groupId, coordinator }) => [groupId, coordinator.port]))
}

/** Measures the resources that each node uses. */
async function costs(cluster: ProcessCluster, seconds: number): Promise<NodeCost[]> {
  const look = (pid: number): number => (hasProc ? cpuMs(pid) : Number.NaN)
  const before = cluster.nodes.map(({ pid }) => look(pid))
  const startMs = performance.now()
  await sleep(seconds * 1000)
  const tookMs = performance.now() - startMs
  return cluster.nodes.map(({ id, pid }, at) => ({
    node: id,
    cpu: (100 * (look(pid) - (before[at] as number))) / tookMs,
    residentMb: hasProc ? residentBytes(pid) / 1e6 : Number.NaN,
    descriptors: hasProc ? descriptors(pid) : Number.NaN,
  }))
}

async function openAll(members: readonly RawMember[]): Promise<void> {
  for (let at = 0; at < members.length; at += OPEN_AT_ONCE)
    await Promise.all(members.slice(at, at + OPEN_AT_ONCE).map((member) => member.open()))
}

async function makeMembers(client: Client, protocol: string, stats: HeartbeatStats): Promise<RawMember[]> {
  const perGroup = Number(values.members)
  const topicId = (await client.admin.describeTopic(TOPIC)).topicId
  const groups = Array.from({ length: Number(values.groups) }, (_, at) => `${protocol}-${at}`)
  const ports = await waitFor('coordinators', 60_000, () => coordinators(client, groups))
  const heartbeatMs = Number(values['heartbeat-ms'])
  return groups.flatMap((groupId) => {
    const port = ports.get(groupId)
    if (port === undefined) throw new Error(`${groupId} has no coordinator`)
    const options: RawMemberOptions = { port, groupId, topic: TOPIC, topicId, partitions: perGroup, heartbeatMs, stats }
    const make = (): RawMember => (protocol === 'classic' ? new ClassicMember(options) : new ConsumerMember(options))
    return Array.from({ length: perGroup }, make)
  })
}

async function run(protocol: string): Promise<Run> {
  const cluster = await ProcessCluster.start(3)
  const client = createClient({ bootstrap: cluster.bootstrap })
  const stats = new HeartbeatStats()
  let members: RawMember[] = []
  let good = false
  try {
    const seconds = Number(values.seconds)
    await client.admin.createTopic({ name: TOPIC, partitions: Number(values.members), replicationFactor: 3 })
    members = await makeMembers(client, protocol, stats)
    const idle = await costs(cluster, Math.min(5, seconds))
    say(`${protocol}: ${members.length} members connect and join`)
    const joinMs = performance.now()
    await openAll(members)
    await waitFor('all members have a partition', Number(values['join-seconds']) * 1000, () => {
      if (stats.steady === members.length) return true
      throw new Error(
        `${stats.steady} of ${members.length} have one, errors: ${JSON.stringify(Object.fromEntries(stats.errors))}`,
      )
    })
    const joinedMs = performance.now() - joinMs
    const heartbeatsToJoin = stats.heartbeats
    say(`${protocol}: all have a partition after ${(joinedMs / 1000).toFixed(1)} s and ${heartbeatsToJoin} heartbeats`)
    await sleep(SETTLE_MS)
    stats.reset()
    const nodes = await costs(cluster, seconds)
    const result = resultOf(protocol, stats, {
      members: members.length,
      joinedMs,
      heartbeatsToJoin,
      seconds,
      nodes,
      idle,
    })
    good = result.steady === members.length && Object.keys(result.errors).length === 0
    return result
  } finally {
    for (const member of members) member.close()
    await client.close()
    await cluster.stop(!good)
  }
}

type Measured = Pick<Run, 'members' | 'joinedMs' | 'heartbeatsToJoin' | 'nodes' | 'idle'> & { readonly seconds: number }

function resultOf(protocol: string, stats: HeartbeatStats, { seconds, ...measured }: Measured): Run {
  const latencyMs = { p50: stats.latencyMs(50), p99: stats.latencyMs(99), max: stats.latencyMs(100) }
  const { heartbeats, steady } = stats
  const errors = Object.fromEntries(stats.errors)
  return { protocol, ...measured, heartbeats, perSecond: heartbeats / seconds, latencyMs, errors, steady }
}

function printResult({ protocol, heartbeats, perSecond, latencyMs, errors, steady, members, nodes, idle }: Run): void {
  const { p50, p99, max } = latencyMs
  const wrong = Object.entries(errors).map(([what, count]) => `${what}: ${count}`)
  say(
    [
      `${protocol}: ${heartbeats} heartbeats, ${perSecond.toFixed(0)} a second; latency p50 ${p50} ms, p99 ${p99} ms, worst ${max} ms`,
      `  members with a partition ${steady} of ${members}; errors ${wrong.join(', ') || 'none'}`,
      '  node  CPU of a core  before   resident  descriptors',
      ...nodes.map(({ node, cpu, residentMb, descriptors }, at) => {
        const [now, before] = [cpu, idle[at]?.cpu ?? 0].map((share) => `${share.toFixed(1)} %`) as [string, string]
        const memory = `${residentMb.toFixed(0)} MB`
        return `  ${String(node).padStart(4)}  ${now.padStart(13)} ${before.padStart(7)} ${memory.padStart(10)} ${String(descriptors).padStart(12)}`
      }),
    ].join('\n'),
  )
}

async function main(): Promise<boolean> {
  const runs: Run[] = []
  for (const protocol of values.protocol) runs.push(await run(protocol))
  say('')
  for (const one of runs) printResult(one)
  const good = runs.every(({ steady, members, errors }) => steady === members && Object.keys(errors).length === 0)
  if (values.json) process.stdout.write(`${JSON.stringify({ good, runs })}\n`)
  return good
}

/** Returns Infinity if the limit is unknown. */
function fileLimit(): number {
  const { stdout, status } = spawnSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' })
  const limit = Number((stdout ?? '').trim())
  return status === 0 && Number.isSafeInteger(limit) ? limit : Infinity
}

/**
 * Runs this program again with a higher limit of open files. Only root can exceed the hard limit. Returns the exit code, or null if the limit
 * cannot be raised.
 */
function restartWithFileLimit(count: number): number | null {
  if (spawnSync('sh', ['-c', `ulimit -n ${count}`]).status !== 0) return null
  const program = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const { status } = spawnSync('sh', ['-c', `ulimit -n ${count} && exec "$@"`, 'sh', ...program], { stdio: 'inherit' })
  return status ?? 1
}

/** Returns the exit code. */
async function start(): Promise<number> {
  if (values.protocol.some((name) => name !== 'classic' && name !== 'consumer')) throw new Error(USAGE)
  const needed = Number(values.groups) * Number(values.members) + SPARE_FILES
  if (fileLimit() < needed) {
    const code = restartWithFileLimit(needed)
    if (code !== null) return code
    say(
      `This needs ${needed} open files, but only ${fileLimit()} are allowed. Raise the hard limit (ulimit -Hn ${needed}),`,
    )
    say(
      `or use fewer groups: --groups ${Math.max(1, Math.floor((fileLimit() - SPARE_FILES) / Number(values.members)))}`,
    )
    return 2
  }
  return (await main()) ? 0 : 1
}

process.exitCode = await start()
process.exit()
