import { setTimeout as sleep } from 'node:timers/promises'
import { type ChaosNode, createEnvironment, type Environment } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import { KcatTraffic } from './kcat-traffic.ts'

const TOPIC = 'orders'
const PARTITIONS = 6
const NODES = [1, 2, 3]
/** The port on which each node serves /readyz inside its network namespace. */
const HTTP_PORT = 8080
const POLL_INTERVAL_MS = 250

/** The faults, by description. Each node leads two partitions, so every fault hits a leader. */
export const SICKNESSES = {
  'the disk of the active controller hangs': { fault: 'disk', isActive: true },
  'the disk of a leader hangs': { fault: 'disk', isActive: false },
  'a broker is partitioned from its peers': { fault: 'links', isActive: false },
  'the active controller is partitioned from its peers': { fault: 'links', isActive: true },
} as const

export type NodeFault = keyof typeof SICKNESSES

export interface Observation {
  readonly node: number
  /** The highest end-to-end latency seen by clients that were already running when the fault began. */
  readonly oldClientsMs: number
  /**
   * The highest latency seen by clients that start during the fault and contact the faulty node first. It includes
   * their startup time.
   */
  readonly newClientsMs: number
  /** What the faulty node's /readyz reported: why it is not ready, and any warnings. */
  readonly says: readonly string[]
  /** The time from the end of the fault until all replicas are in sync. */
  readonly recoveryMs: number
}

/** Three nodes with default settings, each with a network namespace and a disk, and kcat on all partitions. */
export class SickCluster implements AsyncDisposable {
  private readonly environment: Environment
  private readonly client: Client
  private readonly timeoutMs: number
  private readonly traffic: KcatTraffic[] = []

  private constructor(environment: Environment, timeoutMs: number) {
    this.environment = environment
    this.timeoutMs = timeoutMs
    this.client = createClient({ bootstrap: [...environment.bootstrap] })
  }

  /** `timeoutMs` limits each wait. Call `start` next. */
  static async prepare(timeoutMs: number): Promise<SickCluster> {
    const program = [process.execPath, CLI]
    return new SickCluster(await createEnvironment({ kind: 'namespaces', nodes: NODES.length, program }), timeoutMs)
  }

  async start(): Promise<void> {
    const { environment, client, timeoutMs } = this
    await Promise.all(environment.nodes.map((node) => node.start()))
    await client.admin.waitForBrokers(NODES.length, { timeoutMs })
    await client.admin.createTopic(
      { name: TOPIC, partitions: PARTITIONS, replicationFactor: NODES.length },
      { timeoutMs },
    )
    await this.passed(this.startTraffic(environment.bootstrap))
  }

  /**
   * Keeps the fault active until both existing and newly started clients have written and read every partition, and for
   * at least `forMs`. Throws on a timeout or a lost record.
   */
  async suffer(sickness: NodeFault, forMs: number): Promise<Observation> {
    const { fault, isActive } = SICKNESSES[sickness]
    const old = this.traffic[0] as KcatTraffic
    await this.balanced()
    const { leaderId } = await this.client.admin.quorum.describe({ timeoutMs: this.timeoutMs })
    const node = isActive ? leaderId : (leaderId % NODES.length) + 1
    const sinceMs = performance.now()
    await this.set(fault, node, true)
    let seen: Omit<Observation, 'recoveryMs'>
    try {
      await this.passed(old, sinceMs + forMs)
      const newClientsMs = await this.tryNewClients(node)
      seen = { node, oldClientsMs: old.longestMs(sinceMs - 1_000), newClientsMs, says: await this.readiness(node) }
    } finally {
      await this.set(fault, node, false)
    }
    const healedMs = performance.now()
    await this.inSync()
    const recoveryMs = performance.now() - healedMs
    await this.passed(old)
    return { ...seen, recoveryMs }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.traffic.map((traffic) => traffic.stop()))
    await this.client.close({ timeoutMs: 0 })
    await this.environment.close()
  }

  private set(fault: 'disk' | 'links', id: number, isSick: boolean): Promise<void> {
    if (fault === 'disk') return (this.environment.nodes[id - 1] as ChaosNode).hangDisk(isSick)
    const others = isSick ? NODES.filter((other) => other !== id) : []
    const cut = others.flatMap((other) => [
      { from: id, to: other },
      { from: other, to: id },
    ])
    return this.environment.links({ cut })
  }

  private startTraffic(bootstrap: readonly string[]): KcatTraffic {
    const name = `clients-${this.traffic.length}`
    const traffic = new KcatTraffic({ bootstrap, topic: TOPIC, partitions: PARTITIONS, name })
    this.traffic.push(traffic)
    return traffic
  }

  private async tryNewClients(sick: number): Promise<number> {
    const { bootstrap } = this.environment
    const traffic = this.startTraffic([...bootstrap.slice(sick - 1), ...bootstrap.slice(0, sick - 1)])
    await this.passed(traffic)
    await traffic.stop()
    return traffic.longestMs(0)
  }

  private async passed(traffic: KcatTraffic, sinceMs = performance.now()): Promise<void> {
    const timeoutMs = Math.round(this.timeoutMs + sinceMs - performance.now())
    await waitFor('records through all partitions', timeoutMs, async () => traffic.hasPassed(sinceMs) || null)
  }

  private async readiness(id: number): Promise<readonly string[]> {
    const host = this.environment.bootstrap[id - 1]?.split(':')[0]
    try {
      const response = await fetch(`http://${host}:${HTTP_PORT}/readyz`, { signal: AbortSignal.timeout(10_000) })
      const { reasons, warnings } = (await response.json()) as Record<'reasons' | 'warnings', { reason: string }[]>
      return [...reasons, ...warnings].map(({ reason }) => reason)
    } catch {
      // A synchronous disk call can block the event loop, and the node then does not respond at all.
      return ['no answer']
    }
  }

  private async inSync(): Promise<void> {
    await waitFor('all replicas in sync', this.timeoutMs, async () => {
      await sleep(POLL_INTERVAL_MS)
      const problems = (await Promise.all(NODES.map((id) => this.readiness(id)))).flat()
      for (const { name, partitions } of await this.client.admin.listTopics())
        if (partitions.some(({ isr, replicas }) => isr.length < replicas.length))
          problems.push(`${name} is not in sync`)
      if (problems.length > 0) throw new Error(problems.join(', '))
      return true
    })
  }

  private async balanced(): Promise<void> {
    await this.inSync()
    await waitFor('the preferred leaders', this.timeoutMs, async () => {
      await this.client.admin.electLeaders('preferred').catch(() => null)
      const partitions = (await this.client.admin.listTopics()).flatMap((topic) => topic.partitions)
      return partitions.every(({ leader, replicas }) => leader === replicas[0]) || null
    })
    await this.passed(this.traffic[0] as KcatTraffic)
  }
}
