import { setTimeout as sleep } from 'node:timers/promises'
import { createEnvironment, type ProcessNode } from '@millrace/chaos'
import { until } from '../../harness/cluster/cluster-view.ts'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { highest } from '../../harness/report/statistics.ts'
import { type Load, nowUs } from '../../harness/trial/load.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { bothWays, custom } from '../../harness/trial/schedules.ts'
import type { Row } from '../../harness/trial/stage.ts'
import { startTraffic, TOPIC } from './kcat-traffic.ts'

/** The faults, by description. Each node leads two partitions, so every fault hits a leader. */
export const SICKNESSES = {
  'the disk of the active controller hangs': { isDisk: true, isActive: true },
  'the disk of a leader hangs': { isDisk: true, isActive: false },
  'a broker is partitioned from its peers': { isDisk: false, isActive: false },
  'the active controller is partitioned from its peers': { isDisk: false, isActive: true },
}
export type NodeFault = keyof typeof SICKNESSES

export interface HungNodeOptions {
  readonly faults: readonly NodeFault[]
  /** How long a fault lasts before new clients start. */
  readonly forMs: number
  /** The highest end-to-end latency that passes. For new clients, it includes their startup. */
  readonly goalMs: number
  readonly timeoutMs: number
}

/** Keeps each fault active until both running and newly started clients have written and read every partition. */
export function hungNode({ faults, forMs, goalMs, timeoutMs }: HungNodeOptions): Scenario {
  return async (stage) => {
    const { cluster, client } = await stage.open(createEnvironment({ kind: 'namespaces', nodes: 3, program: MILLRACE }))
    const { admin } = client
    const { bootstrap, nodes } = cluster
    await admin.createTopic(TOPIC)
    const running = startTraffic(stage, 'running', bootstrap)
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

    /** Resolves with whether the faulty node noticed. */
    async function suffer(fault: NodeFault): Promise<boolean> {
      const { isDisk, isActive } = SICKNESSES[fault]
      const { leaderId } = await admin.quorum.describe({ timeoutMs })
      const node = cluster.node(isActive ? leaderId : (leaderId % nodes.length) + 1)
      const cut = nodes.flatMap(({ id }) => (id === node.id ? [] : bothWays(node.id, id)))
      const set = (isSick: boolean): Promise<void> =>
        isDisk ? node.hangDisk(isSick) : cluster.links(isSick ? { cut } : {})
      const sinceUs = nowUs() - 1_000_000
      await set(true)
      await sleep(forMs).then(() => passed(running))
      // The new clients contact the faulty node first.
      using fresh = startTraffic(stage, `new-${rows.length}`, [
        ...bootstrap.slice(node.id - 1),
        ...bootstrap.slice(0, node.id - 1),
      ])
      await passed(fresh)
      const waits = {
        runningClientsMs: highest(running.latenciesMs(sinceUs)),
        newClientsMs: highest(fresh.latenciesMs()),
      }
      stage.expect(
        highest(Object.values(waits)) <= goalMs,
        'slow',
        `while ${fault}, a record took more than ${goalMs} ms`,
      )
      const says = (await readiness(node)).join(', ')
      await set(false)
      const healedMs = performance.now()
      await stage.attempt('not-whole', recovered({ isBalanced: false }))
      rows.push({
        fault,
        node: node.id,
        ...waits,
        '/readyz': says,
        recoveryMs: Math.round(performance.now() - healedMs),
      })
      return says !== ''
    }

    return {
      progress: () => running.acknowledged.length,
      beforeFault: () => recovered({ isBalanced: true }).then(() => passed(running)),
      schedule: faults.map((fault) => custom(fault, () => suffer(fault))),
      async check() {
        await passed(running)
        stage.table('faults', rows)
        return { delivered: running.acknowledged.length }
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
