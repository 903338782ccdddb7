import { setTimeout as sleep } from 'node:timers/promises'
import { createEnvironment, type ProcessNode, Throttle } from '@millrace/chaos'
import { KafkaJsWriter, longestGap, progress } from '../../harness/cluster/clients/writers.ts'
import { until, withWire } from '../../harness/cluster/cluster-view.ts'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { highest } from '../../harness/report/statistics.ts'
import { Load } from '../../harness/trial/load.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { bothWays, custom } from '../../harness/trial/schedules.ts'
import type { Row } from '../../harness/trial/stage.ts'
import { checkWriter } from '../failover/check-writer.ts'
import { startTraffic, TOPIC } from './kcat-traffic.ts'

/** The faults, by description. Each node leads two partitions, so every fault hits a leader. */
export const SICKNESSES = {
  'the disk of the active controller hangs': { kind: 'hang', victim: 'controller' },
  'the disk of a leader hangs': { kind: 'hang', victim: 'other' },
  'a broker is partitioned from its peers': { kind: 'cut', victim: 'other' },
  'the active controller is partitioned from its peers': { kind: 'cut', victim: 'controller' },
  "the disk of kafkajs's leader is slow": { kind: 'slow', victim: 'first' },
  "the disk of kafkajs's leader hangs": { kind: 'hang', victim: 'first' },
} as const
export type NodeFault = keyof typeof SICKNESSES

/** The topic of kafkajs. Its only partition prefers node 1 as its leader. */
const SINGLE = { name: 'single', assignments: [[1, 2, 3]], configs: { 'min.insync.replicas': '2' } }
const SLOW_WRITES_PER_SECOND = 2

export interface HungNodeOptions {
  readonly faults: readonly NodeFault[]
  /** How long a fault lasts before new clients start. */
  readonly forMs: number
  /** The highest end-to-end latency that passes, except on a slow disk. It includes the startup of new clients. */
  readonly goalMs: number
  readonly timeoutMs: number
}

/** Keeps each fault active until both running and newly started clients have written and read every partition. */
export function hungNode({ faults, forMs, goalMs, timeoutMs }: HungNodeOptions): Scenario {
  return async (stage) => {
    const overrides = ['auto.demotion.enable=false']
    const prepared = createEnvironment({ kind: 'namespaces', nodes: 3, program: MILLRACE, overrides })
    const { cluster, client } = await stage.open(prepared)
    const { admin } = client
    const { bootstrap, nodes } = cluster
    await admin.createTopics([TOPIC, SINGLE])
    const running = startTraffic(stage, 'running', bootstrap)
    // kafkajs refreshes metadata only over existing connections, so it must not be connected to its leader alone.
    const writer = await new KafkaJsWriter(bootstrap.slice(1), SINGLE.name, 500).leisurely().start()
    const rows: Row[] = []

    /** Waits until every partition has delivered a new record, and all earlier ones. */
    async function passed(traffic: Load): Promise<void> {
      await sleep(250)
      stage.expect(await traffic.settle(timeoutMs), 'undelivered', `a record did not arrive within ${timeoutMs} ms`)
    }

    /** Waits until all nodes are ready, and all partitions are in sync and, if wanted, have their preferred leaders. */
    function recovered({ isBalanced }: { readonly isBalanced: boolean }): Promise<void> {
      return until(
        'the recovery',
        timeoutMs,
        async () => {
          if (isBalanced) await admin.electLeaders('preferred').catch(() => null)
          const problems = (await Promise.all(nodes.map(readiness))).flat()
          if (problems.length > 0) throw new Error(problems.join(', '))
          const partitions = (await admin.listTopics()).flatMap((topic) => topic.partitions)
          return partitions.every(
            ({ isr, replicas, leader }) => isr.length === replicas.length && (!isBalanced || leader === replicas[0]),
          )
        },
        250,
      )
    }

    /** Makes a node sick, and returns the cure. */
    async function sicken(node: ProcessNode, kind: (typeof SICKNESSES)[NodeFault]['kind']): Promise<() => unknown> {
      if (kind === 'hang') return node.hangDisk(true).then(() => () => node.hangDisk(false))
      const cut = nodes.flatMap(({ id }) => (id === node.id ? [] : bothWays(node.id, id)))
      if (kind === 'cut') return cluster.links({ cut }).then(() => () => cluster.links({}))
      const throttle = new Throttle(node.pid, node.data)
      throttle.slow(SLOW_WRITES_PER_SECOND)
      return () => throttle.remove()
    }

    /** Lets a fault take effect, and notes what kafkajs and a client of the sick node see meanwhile. */
    async function watch(node: ProcessNode): Promise<Row> {
      const [leaders, before] = [new Set<number>(), writer.acknowledged.length]
      const noteLeader = (asked: ProcessNode) => async (): Promise<void> => {
        const { topics } = await withWire(asked.port, (wire) => wire.metadata([SINGLE.name]), asked.host)
        for (const { leaderId } of topics[0]?.partitions ?? []) if (leaderId >= 0) leaders.add(leaderId)
      }
      const pace = { rate: 10, count: forMs / 100 }
      // Metadata requests need no disk, so the sick node should respond too.
      const own = new Load(stage, pace, noteLeader(node))
      await new Load(stage, pace, noteLeader(cluster.node((node.id % nodes.length) + 1))).ended
      const responses = { responses: own.acknowledged.length, slowestResponseMs: highest(own.latenciesMs()) }
      return { leaders: [...leaders].join(', then '), acknowledged: writer.acknowledged.length - before, ...responses }
    }

    /** Resolves with whether the faulty node or kafkajs noticed. */
    async function suffer(fault: NodeFault): Promise<boolean> {
      const { kind, victim } = SICKNESSES[fault]
      const { leaderId } = await admin.quorum.describe({ timeoutMs })
      const node = cluster.node({ controller: leaderId, other: (leaderId % nodes.length) + 1, first: 1 }[victim])
      const sinceMs = performance.now()
      await using sickness = new AsyncDisposableStack()
      sickness.adopt(await sicken(node, kind), async (cure) => void (await cure()))
      const seen = await watch(node)
      await passed(running)
      // The new clients contact the faulty node first.
      const rotated = [...bootstrap.slice(node.id - 1), ...bootstrap.slice(0, node.id - 1)]
      using fresh = startTraffic(stage, `new-${rows.length}`, rotated)
      await passed(fresh)
      const runningClientsMs = highest(running.latenciesMs((sinceMs - 1_000) * 1_000))
      const waits = { runningClientsMs, newClientsMs: highest(fresh.latenciesMs()) }
      const isTimely = kind === 'slow' || highest(Object.values(waits)) <= goalMs
      stage.expect(isTimely, 'slow', `while ${fault}, a record took more than ${goalMs} ms`)
      const says = (await readiness(node)).join(', ')
      await sickness.disposeAsync()
      const healedMs = performance.now()
      await stage.attempt('not-whole', recovered({ isBalanced: false }))
      const recoveryMs = Math.round(performance.now() - healedMs)
      await stage.attempt('no-progress', progress(writer, 100, timeoutMs))
      const longestGapMs = Math.round(longestGap(writer, sinceMs))
      rows.push({ fault, node: node.id, ...waits, '/readyz': says, recoveryMs, ...seen, longestGapMs })
      return says !== '' || (kind === 'slow' && longestGapMs > 1_000 / SLOW_WRITES_PER_SECOND)
    }

    return {
      progress: () => running.acknowledged.length,
      beforeFault: () => recovered({ isBalanced: true }).then(() => passed(running)),
      schedule: faults.map((fault) => custom(fault, () => suffer(fault))),
      async check() {
        await passed(running)
        stage.table('faults', rows)
        return { delivered: running.acknowledged.length, ...(await checkWriter(stage, writer, SINGLE.name)) }
      },
    }
  }
}

/** Returns why a node is not ready, and its warnings. */
async function readiness({ host, httpPort }: ProcessNode): Promise<readonly string[]> {
  try {
    const response = await fetch(`http://${host}:${httpPort}/readyz`, { signal: AbortSignal.timeout(10_000) })
    const { reasons, warnings } = (await response.json()) as Record<'reasons' | 'warnings', { reason: string }[]>
    return [...reasons, ...warnings].map(({ reason }) => reason)
  } catch {
    // A synchronous disk call can block the event loop, and the node then does not respond at all.
    return ['no answer']
  }
}
